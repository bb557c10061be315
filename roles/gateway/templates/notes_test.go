package templates_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func notedLinks(t *testing.T, nodes []string, note string) map[string]string {
	links := map[string]string{}
	text := fmt.Sprintf(`{"nodes":[%s,{"type":"MarkdownNote","widgets_values":[%q]}]}`, strings.Join(nodes, ","), note)
	load(t, text).Now().NotedLinks(func(m templates.Model, link string) { links[m.Folder+"/"+m.Name] = link })
	return links
}

func unet(name string) string {
	return fmt.Sprintf(`{"type":"UNETLoader","widgets_values":[%q]}`, name)
}

func TestNotesGiveLinksToModelsThatDeclareNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := notedLinks(t, []string{unet("base-9b.safetensors"), unet("9b.safetensors"), unet("sub/plain.gguf"), lora("declared", 0)}, `
- [base-9b.safetensors](https://hub.test/org/base)
- [unused.safetensors](https://hub.test/org/unused), [declared.safetensors](https://hub.test/org/other)
Get plain.gguf from https://hub.test/org/plain.
9b.safetensors
https://hub.test/org/next-line`)
		want := map[string]string{"diffusion_models/base-9b.safetensors": "https://hub.test/org/base", "diffusion_models/sub/plain.gguf": "https://hub.test/org/plain"}
		if !maps.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestEachNotedModelGetsItsOwnLinkInAnyLayout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(1, 2))
		forms, gaps := []string{"[%s](%s)", "%s: %s", "**%s** (%s)", "`%s` is at <%s>"}, []string{"\n", "\r\n- ", ", ", ". See v1.2 and ", " 📂 "}
		var nodes []string
		var note strings.Builder
		want := map[string]string{}
		for i := range 200 {
			name, link := fmt.Sprintf("m-%d.%d_fp8.safetensors", i, r.IntN(9)), fmt.Sprintf("https://hub.test/org/Repo.%d", r.Uint32())
			nodes, want["diffusion_models/"+name] = append(nodes, unet(name)), link
			fmt.Fprintf(&note, forms[r.IntN(len(forms))]+gaps[r.IntN(len(gaps))], name, link)
		}
		if got := notedLinks(t, nodes, note.String()); !maps.Equal(got, want) {
			t.Errorf("got %q from %s", got, &note)
		}
	})
}

func TestStatusNamesTheFP8FileOfANote(t *testing.T) {
	for note, want := range map[string]string{
		"[ltx-2-19b-distilled-fp8.safetensors](https://hub.test/a)": "ltx-2-19b-distilled-fp8.safetensors",
		"[ltx-2-19b-dev-fp8.safetensors](https://hub.test/a)":       "",
	} {
		synctest.Test(t, func(t *testing.T) {
			text := fmt.Sprintf(`{"nodes":[%s,{"type":"MarkdownNote","widgets_values":[%q]}]}`, unet("ltx-2-19b-distilled.safetensors"), note)
			if got := load(t, text).Now().Status(func(string) bool { return true }, nil)[0].FP8File; got != want {
				t.Errorf("%s: got %q", note, got)
			}
		})
	}
}
