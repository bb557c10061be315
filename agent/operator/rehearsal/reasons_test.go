package rehearsal

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestReportRewordsStoredReasons(t *testing.T) {
	for stored, want := range map[string]string{
		"it did not begin: paused":               "the job did not start: paused",
		"a.png: it has not arrived, or is empty": "a.png: the file is missing or empty",
		`it loads "a.png"; upload a file of that name in My ComfyUI to have it rehearsed`: `the template needs the input file "a.png"; to rehearse it, upload a file with that name in My ComfyUI`,
		"KSampler: it loads too much": "KSampler: it loads too much",
	} {
		line := Report(operations.Rehearsal{Runs: []operations.Run{{Result: operations.Failed, Said: stored}}}).Lines[0]
		if line.Words != want || line.Said != stored {
			t.Errorf("got words %q and stored reason %q, want %q and %q", line.Words, line.Said, want, stored)
		}
	}
}
