package dispatch

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

func TestLinkInUseIsThatOfTheWorkshopsFile(t *testing.T) {
	row := catalogue.Model{
		ID: catalogue.ID{Folder: "vae", Name: "a.safetensors"}, Facts: catalogue.Facts{Size: 10}, Link: "small",
		Sources: []catalogue.Source{{Template: "a", Link: "large", Size: 20}, {Template: "b", Link: "small"}},
	}
	for size, want := range map[int64]string{10: "small", 20: "large", 30: ""} {
		links, inUse := linkChoices(row, []catalogue.Holding{{Node: "n", Copies: []catalogue.Copy{{ID: row.ID, Size: size}}}})
		if fmt.Sprint(links) != "[small large]" || inUse != want {
			t.Errorf("with a file of %d bytes: got %q of %v, want %q", size, inUse, links, want)
		}
	}
}
