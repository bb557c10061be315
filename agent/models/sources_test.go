package models

import (
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/status"
)

var red, blue = cluster.Ref(strings.Repeat("a", 64)), cluster.Ref(strings.Repeat("b", 64))

// enterAndLookUp does what the gateway and the leader do with a row. A link's name says what it holds.
func enterAndLookUp(row *catalogue.Model, sources ...catalogue.Source) {
	setSources(row, sources)
	row.Templates = []string{"t"}
	for _, link := range unanswered(*row) {
		learn(row, link, map[string]catalogue.Facts{
			"red": {Size: 9, SHA256: red, Witness: catalogue.ByHub}, "mirror": {Size: 9, SHA256: red, Witness: catalogue.ByHub},
			"blue": {Size: 9, SHA256: blue, Witness: catalogue.ByHub}, "plain": {Size: 9}, "larger": {Size: 10},
		}[link.URL])
	}
}

func TestTemplatesConflictOnlyOverDifferentBytes(t *testing.T) {
	type sources = []catalogue.Source
	for name, c := range map[string]struct {
		sources sources
		want    catalogue.ConflictKind
		sum     cluster.Ref
	}{
		"mirrors":               {sources{{Link: "red"}, {Link: "mirror"}}, catalogue.NoConflict, red},
		"different links":       {sources{{Link: "red"}, {Link: "blue"}}, catalogue.BetweenTemplates, red},
		"no checksum":           {sources{{Link: "red"}, {Link: "plain"}}, catalogue.Unproven, red},
		"no answer":             {sources{{Link: "red"}, {Link: "dead"}}, catalogue.Unproven, red},
		"different sizes":       {sources{{Link: "plain"}, {Link: "larger"}}, catalogue.BetweenTemplates, ""},
		"different hashes":      {sources{{Link: "plain", Declared: red}, {Link: "plain", Declared: blue}}, catalogue.BetweenTemplates, red},
		"hash of a plain link":  {sources{{Link: "plain", Declared: red}}, catalogue.NoConflict, red},
		"hash in a later one":   {sources{{Link: "plain"}, {Link: "mirror", Declared: red}}, catalogue.Unproven, red},
		"hash against a link":   {sources{{Link: "blue"}, {Link: "plain", Declared: red}}, catalogue.BetweenTemplates, red},
		"hash without a link":   {sources{{Link: "blue"}, {Declared: red}}, catalogue.BetweenTemplates, red},
		"hash against its link": {sources{{Link: "blue", Declared: red}}, catalogue.WithinTemplate, red},
	} {
		var row catalogue.Model
		enterAndLookUp(&row, c.sources...)
		if got := row.Conflict(nil).Kind; got != c.want || row.SHA256 != c.sum {
			t.Errorf("%s: conflict %d and checksum %q, want %d and %q", name, got, row.SHA256, c.want, c.sum)
		}
		was := row
		if setSources(&row, c.sources); !reflect.DeepEqual(row, was) {
			t.Errorf("%s: entering the same templates again changes %+v to %+v", name, was, row)
		}
	}
}

func TestTemplatesThatLinkToDifferentPagesConflict(t *testing.T) {
	m, at := civitaiWithTwoVersions(t)
	row := catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: "grain.safetensors"}}
	setSources(&row, []catalogue.Source{{Link: at + "/models/5?modelVersionId=7"}, {Link: at + "/models/5?modelVersionId=8"}})
	for _, link := range unanswered(row) {
		learn(&row, link, m.look(t.Context(), row, link))
	}
	if row.Link != "" || row.Conflict(nil).Kind != catalogue.BetweenTemplates {
		t.Errorf("want a conflict and no download link: %+v", row)
	}
}

func TestChosenFileStaysWhenATemplateChanges(t *testing.T) {
	row := catalogue.Model{}
	enterAndLookUp(&row, catalogue.Source{Link: "red"})
	row.Wanted = 1
	enterAndLookUp(&row, catalogue.Source{Link: "blue"})
	if row.SHA256 != red || row.Conflict(nil).Kind != catalogue.WithCatalogue {
		t.Fatalf("a template's new link replaced the file or went unnoticed: %+v", row)
	}
	row.Overrule()
	if enterAndLookUp(&row, catalogue.Source{Link: "blue"}); row.Conflict(nil).Kind != catalogue.NoConflict {
		t.Errorf("the instructor's choice was forgotten: %+v", row)
	}
	if enterAndLookUp(&row, catalogue.Source{Link: "blue"}, catalogue.Source{Link: "larger"}); row.Conflict(nil).Kind == catalogue.NoConflict {
		t.Errorf("the choice also covers a template that was added later: %+v", row)
	}
}

func TestRemovedFilesChecksumIsForgotten(t *testing.T) {
	row := catalogue.Model{Facts: catalogue.Facts{Size: 9, SHA256: red, Witness: catalogue.ByInstructor}}
	if forgetFile(&row); row.Judge(catalogue.Copy{Size: 9, SHA256: blue}) != "" {
		t.Error("a retrained file counts as a corrupt copy of the removed one")
	}
}

func TestModelsAreNamedByFolderAndPath(t *testing.T) {
	var all []status.Model
	for _, key := range []string{"loras/Film/cold.pt", "loras/Film/warm.pt", "loras/Video/warm.pt", "loras/model.pt", "vae/model.pt"} {
		folder, name, _ := strings.Cut(key, "/")
		all = append(all, status.Model{Model: catalogue.Model{ID: catalogue.ID{Folder: folder, Name: name}}, Key: key})
	}
	for name, want := range map[string]string{
		`Film\warm.pt`: "loras/Film/warm.pt", `loras\Video\warm.pt`: "loras/Video/warm.pt", "cold": "loras/Film/cold.pt", "vae/model": "vae/model.pt",
		"warm.pt": "Several models", "model.pt": "Several models", "loras/cold.pt": "There is no model",
	} {
		got := ""
		if chosen, err := choose(all, []string{name}, false); err != nil {
			got = cluster.MessageOf(err)
		} else {
			got = chosen[0].Key
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
