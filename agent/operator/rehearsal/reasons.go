package rehearsal

import "strings"

// displayReason returns the text shown for a run's stored reason. Reasons are part of the
// replicated state, so their stored wording stays the same across releases.
func displayReason(stored string) string {
	prefixes := [][2]string{
		{"it could not be rehearsed: ", "the rehearsal could not run: "},
		{"its machine does not answer", "the GPU machine is not responding"},
		{"it did not begin: ", "the job did not start: "},
		{"it calls a paid service", "the template uses a paid service"},
		{"it needs custom nodes, which a version on trial does not have", "the template needs node packs, which aren't available while testing a new ComfyUI version"},
		{"the gateway does not know this template or its nodes now", "the template or its nodes are not currently available on the gateway"},
		{"it loads ", "the template needs the input file "},
		{"it ran, and gave no result", "the job ran but produced no output"},
	}
	suffixes := [][2]string{
		{"; upload a file of that name in My ComfyUI to have it rehearsed", "; to rehearse it, upload a file with that name in My ComfyUI"},
		{": it has not arrived, or is empty", ": the file is missing or empty"},
	}
	text := stored
	for _, p := range prefixes {
		if rest, ok := strings.CutPrefix(stored, p[0]); ok {
			text = p[1] + rest
		}
	}
	for _, s := range suffixes {
		if rest, ok := strings.CutSuffix(text, s[0]); ok {
			return rest + s[1]
		}
	}
	return text
}
