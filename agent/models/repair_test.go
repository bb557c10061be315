package models

import (
	"log/slog"
	"reflect"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
)

func TestReplacedTemplateRepairsAQueuedModelsLink(t *testing.T) {
	type model = catalogue.Model
	dead, fixed := []catalogue.Source{{Link: "dead"}}, []catalogue.Source{{Link: "red"}}
	for name, c := range map[string]struct {
		first           []catalogue.Source
		then            func(*model)
		copied          bool
		link            string
		queued, renewed bool
	}{
		"no link":            {link: "red", queued: true, renewed: true},
		"only a checksum":    {first: []catalogue.Source{{Declared: red}}, link: "red", queued: true, renewed: true},
		"dead link":          {first: dead, link: "red", queued: true, renewed: true},
		"removed, re-added":  {first: dead, then: func(m *model) { updateSources(m, nil, nil) }, link: "red", queued: true, renewed: true},
		"unvouched pickle":   {first: dead, then: func(m *model) { m.Name = "a.pt" }, link: "red", renewed: true},
		"working link":       {first: dead, then: func(m *model) { m.Size = 9 }, link: "dead", queued: true},
		"copy on a machine":  {copied: true, queued: true},
		"typed link":         {then: func(m *model) { m.Link = "typed" }, link: "typed", queued: true},
		"typed the same one": {first: dead, then: (*model).Overrule, link: "dead", queued: true},
	} {
		row := model{ID: catalogue.ID{Folder: "loras", Name: "a.safetensors"}}
		updateSources(&row, c.first, nil)
		row.Templates, row.Wanted = []string{"t"}, 1
		if c.then != nil {
			c.then(&row)
		}
		var holdings []catalogue.Holding
		if c.copied {
			holdings = []catalogue.Holding{{Node: "a", Copies: []catalogue.Copy{{ID: row.ID, Size: 9}}}}
		}
		updateSources(&row, fixed, holdings)
		if row.Link != c.link || (row.Wanted != 0) != c.queued || (row.Wanted != 1) != c.renewed {
			t.Errorf("%s: got %+v", name, row)
		}
		was := row
		if updateSources(&row, fixed, holdings); !reflect.DeepEqual(row, was) {
			t.Errorf("%s: entering the same template again changes %+v to %+v", name, was, row)
		}
	}
}

func TestOnlySourceIsNeverBlocked(t *testing.T) {
	for _, next := range []catalogue.Source{{Link: "dead"}, {Link: "plain"}, {Link: "blue"}, {Link: "red", Declared: blue}} {
		var row catalogue.Model
		enterAndLookUp(&row, catalogue.Source{Link: "red"})
		row.Wanted = 1
		enterAndLookUp(&row, next)
		if disputedTemplates(row, catalogue.Copy{Size: 9, SHA256: red}) != nil || row.Conflict(nil).Kind == catalogue.Unproven {
			t.Errorf("%+v is blocked: %+v", next, row)
		}
	}
}

func TestUpgradeDoesNotBlockLinksThatCannotBeCompared(t *testing.T) {
	old := []catalogue.Source{{Template: "day", Link: "red"}, {Template: "night", Link: "dead"}}
	for _, stored := range [][]catalogue.Source{old, nil} { // the earliest releases stored no sources
		row := catalogue.Model{Link: "red", Wanted: 1, Templates: []string{"day", "night"}, Sources: stored}
		if enterAndLookUp(&row, old...); row.SHA256 != red || row.Conflict(nil).Kind != catalogue.NoConflict {
			t.Errorf("the upgrade caused a conflict: %+v", row)
		}
		enterAndLookUp(&row, old[0], old[1], catalogue.Source{Template: "new", Link: "plain"})
		if got := disputedTemplates(row); !slices.Equal(got, []string{"new"}) {
			t.Errorf("%v are blocked, want only the template added after the upgrade", got)
		}
	}
}

func TestPageOfAFileThatOnlyAMachineCanDownloadIsProven(t *testing.T) {
	s := hubtest.New(t)
	s.Token = "only-on-the-machine"
	s.Models = []hubtest.Model{{ID: 5, Type: "LORA", Versions: []hubtest.Version{{ID: 7, RequireAuth: true, Files: []hubtest.File{{ID: 7, Name: "v7.safetensors", Type: "Model", Data: []byte("7")}}}}}}
	m := &Models{hub: hub.New(nil), log: slog.New(slog.DiscardHandler)}
	page := catalogue.Source{Template: "day", Link: s.URL + "/models/5"}
	row := catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: "v7.safetensors"}}
	setSources(&row, []catalogue.Source{page})
	row.Link, row.Wanted = m.fileOnPage(t.Context(), sourceLink(page), row.ID), 1
	if facts := m.look(t.Context(), row, sourceLink(page)); row.Link == "" || facts.Size != 0 {
		t.Fatalf("want a link that the server can't open, got %q and %+v", row.Link, facts)
	}
	row.Size, row.SHA256, row.Witness = 9, red, catalogue.ByMachine
	if got := disputedTemplates(row); got != nil {
		t.Errorf("%v are blocked after the download", got)
	}
	learn(&row, sourceLink(page), m.look(t.Context(), row, sourceLink(page)))
	setSources(&row, []catalogue.Source{page, {Template: "night", Link: "plain"}})
	if got := disputedTemplates(row); !slices.Equal(got, []string{"night"}) {
		t.Errorf("%v are blocked, want only the later template", got)
	}
}
