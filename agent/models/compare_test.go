package models

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

func disputedTemplates(row catalogue.Model, copies ...catalogue.Copy) (names []string) {
	for _, s := range row.Disputed([]catalogue.Holding{{Node: "a", Copies: copies}}) {
		names = append(names, s.Template)
	}
	return names
}

func TestDownloadSettlesLinksWithoutChecksums(t *testing.T) {
	for found, want := range map[cluster.Ref][]string{red: nil, blue: {"night"}} {
		var row catalogue.Model
		enterAndLookUp(&row, catalogue.Source{Template: "day", Link: "red"}, catalogue.Source{Template: "night", Link: "plain"})
		links := unhashed(row)
		if got := disputedTemplates(row); len(links) != 1 || links[0].URL != "plain" || !slices.Equal(got, []string{"night"}) {
			t.Fatalf("before the download, %v are blocked and %v are to be downloaded", got, links)
		}
		learnChecksum(&row, links[0], 9, found)
		if got := disputedTemplates(row); !slices.Equal(got, want) || unhashed(row) != nil || (row.Conflict(nil).Kind == catalogue.NoConflict) != (want == nil) {
			t.Errorf("afterwards %v are blocked, want %v: %+v", got, want, row)
		}
		if row.Overrule(); disputedTemplates(row) != nil {
			t.Error("a template is still blocked after the instructor's choice")
		}
	}
}

func TestLaterTemplateDoesNotTakeTheName(t *testing.T) {
	first := catalogue.Source{Template: "night", Link: "red"}
	for _, wanted := range []int64{0, 1} { // the file was copied in by hand, or downloaded
		for _, later := range []catalogue.Source{{Link: "blue"}, {Link: "larger"}, {Link: "plain"}, {Link: "plain", Declared: blue}} {
			row := catalogue.Model{}
			enterAndLookUp(&row, first)
			row.Wanted, later.Template = wanted, "day"
			enterAndLookUp(&row, later, first)
			if got := disputedTemplates(row, catalogue.Copy{Size: 9, SHA256: red}); row.Link != "red" || row.SHA256 != red || !slices.Equal(got, []string{"day"}) {
				t.Errorf("after adding %+v, %v are blocked: %+v", later, got, row)
			}
		}
	}
}

func TestTheFileOnTheMachinesDecidesWhichTemplateIsBlocked(t *testing.T) {
	var row catalogue.Model
	enterAndLookUp(&row, catalogue.Source{Template: "day", Link: "red"}, catalogue.Source{Template: "night", Link: "larger"})
	row.Sources[1].Found = blue
	if got := disputedTemplates(row, catalogue.Copy{Size: 10, SHA256: blue}); !slices.Equal(got, []string{"day"}) {
		t.Errorf("%v are blocked", got)
	}
}
