package rows

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// Each key is the start of the SHA-256 of its parts, with a zero byte after each.
func TestStoredKeysDoNotChange(t *testing.T) {
	w := People{}.Of("ann")
	for want, got := range map[string]Key{
		"56e89cefe97bd3d9": w.FileKey(files.File{Place: files.PlaceOf(files.Output, "salvaged/0a1b2c3d/day/a.png"), Ref: "r", Created: 7}),
		"f4efef7c50746cb9": w.DocKey(files.Doc{Path: "a.json", Ref: "r", Modified: 7}),
		"c595f8644e27890b": w.JobKey(jobs.Job{ID: jobs.ID{Prompt: "p"}, Ended: 7}),
		"2fb39185c4a919e9": w.CommentKey(sharing.Comment{ID: 3, Author: sharing.Participant("bob"), At: 7, Text: "Cut"}),
	} {
		if fmt.Sprintf("%x", got) != want || !Unpack(append(Keys{got: true}.Pack(), 1))[got] {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}
