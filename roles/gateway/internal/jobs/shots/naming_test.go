package shots

import "testing"

func TestTitlesShowTheWordsThatDiffer(t *testing.T) {
	const style = "Cinematic 35mm film, anamorphic, golden hour. "
	for _, titles := range []map[string]string{
		{style + "A lighthouse on a cliff.": "A lighthouse on a cliff", style + "A boat rides the swell": "A boat rides the swell", "Gulls take off": "Gulls take off"},
		{"A harbour at dawn": "A harbour at dawn", "A harbour at dawn, gulls take off": "Gulls take off"},
		{"A slow wide shot of the old harbour at dawn": "Dawn", "A slow wide shot of the old harbour at night, in rain": "Night, in rain"},
		{"A red boat at sea": "A red boat at sea", "A blue boat at sea": "A blue boat at sea"},
		{"映画的な35ミリフィルム、夕暮れの柔らかい光、浅い被写界深度、粒子感。灯台": "灯台", "映画的な35ミリフィルム、夕暮れの柔らかい光、浅い被写界深度、粒子感。漁船": "漁船"},
	} {
		var prompts []string
		for prompt := range titles {
			prompts = append(prompts, prompt)
		}
		for prompt, want := range titles {
			if got := DistinctTitle(prompt, prompts); got != want {
				t.Errorf("%q is named %q, want %q", prompt, got, want)
			}
		}
	}
}
