package course

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

func TestEditChangesOnlyTheGivenFields(t *testing.T) {
	before := Table{Details: Details{Title: "Film", Start: "2027-01-18", End: "2027-02-05"}}
	for name, c := range map[string]struct {
		edit Edit
		want Details // the zero value: refused
	}{
		"title":            {Edit{Title: new("  映画 \n Lab ")}, Details{"映画 Lab", "2027-01-18", "2027-02-05"}},
		"longest title":    {Edit{Title: new(strings.Repeat("é", MaxTitle))}, Details{strings.Repeat("é", MaxTitle), "2027-01-18", "2027-02-05"}},
		"cleared end":      {Edit{End: new("")}, Details{"Film", "2027-01-18", ""}},
		"one day":          {Edit{End: new("2027-01-18")}, Details{"Film", "2027-01-18", "2027-01-18"}},
		"long title":       {edit: Edit{Title: new(strings.Repeat("a", MaxTitle+1))}},
		"escape":           {edit: Edit{Title: new("a\x1b[2J")}},
		"start after end":  {edit: Edit{Start: new("2027-02-06")}},
		"no such day":      {edit: Edit{End: new("2027-02-30")}},
		"unpadded date":    {edit: Edit{End: new("2027-2-5")}},
		"one invalid edit": {edit: Edit{Title: new("Other"), End: new("soon")}},
	} {
		after, err := before.After(&c.edit, 1)
		if refused := c.want == (Details{}); refused != (cluster.CodeOf(err) == cluster.Invalid) || !refused && after.Details != c.want {
			t.Errorf("%s: got %+v, %v", name, after.Details, err)
		}
	}
}

func TestLateCommandsDoNotTouchAnotherPeriod(t *testing.T) {
	archive := &Archive{Course: Archived{Backup: "b", Key: "k"}}
	for name, c := range map[string]struct {
		ending Ending
		cmd    cluster.Command
	}{
		"archiving a reopened course":  {Ending{}, archive},
		"archiving an extended course": {Ending{At: 1, Until: 101}, archive},
		"extending the next course":    {Ending{}, &End{Until: 200, IfEnded: true}},
		"reporting after an extension": {Ending{At: 1, Until: 101}, &Report{Problem: "x"}},
	} {
		if _, err := (Table{Ending: c.ending}).After(c.cmd, 100); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestPartsFitInALogEntryAndLoseNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		var whole, joined Work
		for i := range random.IntN(8) {
			whole.Docs = append(whole.Docs, files.Doc{Path: fmt.Sprint(i), Data: make([]byte, 1+random.IntN(files.MaxInline))})
		}
		for i := range random.IntN(2000) {
			whole.Files = append(whole.Files, files.File{Place: files.Place{Name: fmt.Sprint(i)}})
			whole.Takes = append(whole.Takes, takes.Take{Path: fmt.Sprint(i), Note: strings.Repeat("n", takes.MaxNote)})
		}
		parts, err := whole.Parts()
		if err != nil || len(parts) == 0 {
			t.Fatal(len(parts), err)
		}
		for _, part := range parts {
			if raw, err := cluster.Marshal(RestorePart{Work: part}); err != nil || len(raw) > 300<<10 {
				t.Fatalf("a part has %d bytes: %v", len(raw), err)
			}
			joined.Docs, joined.Files, joined.Takes = append(joined.Docs, part.Docs...), append(joined.Files, part.Files...), append(joined.Takes, part.Takes...)
			if len(joined.Takes) > len(joined.Files) {
				t.Fatal("a take comes before its file")
			}
		}
		if !reflect.DeepEqual(joined, whole) {
			t.Fatal("the parts don't add up to the whole")
		}
	}
}

func TestTheCommentsOfOneTakeAreSplitAcrossParts(t *testing.T) {
	var all, joined []sharing.Comment
	for i := range sharing.MaxCommentsPerTake {
		all = append(all, sharing.Comment{ID: int64(i), Text: strings.Repeat("🎬", sharing.MaxCommentLength)})
	}
	parts, err := Work{Shares: []sharing.Share{{Comments: all}}}.Parts()
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range parts {
		if raw, err := cluster.Marshal(part); err != nil || len(raw) > partBytes {
			t.Fatalf("a part has %d bytes: %v", len(raw), err)
		}
		for _, share := range part.Shares {
			joined = append(joined, share.Comments...)
		}
	}
	if !reflect.DeepEqual(joined, all) {
		t.Errorf("the parts have %d of %d comments", len(joined), len(all))
	}
}

func TestFormerDefaultsOutlastTheCourse(t *testing.T) {
	table := Table{Ending: Ending{At: 1, Until: 2}}
	for i, cmd := range []cluster.Command{&SetDefaults{Defaults{FPS: 25}, true}, &Archive{Course: Archived{Backup: "b", Key: "k"}}, &SetDefaults{Defaults{FPS: 30}, true}} {
		var err error
		if table, err = table.After(cmd, int64(10*(i+1))); err != nil {
			t.Fatal(err)
		}
	}
	for at, want := range map[int64]int{5: 24, 15: 25, 35: 30} {
		if got := table.DefaultsAt(at).FPS; got != want {
			t.Errorf("work from time %d has %d fps, want %d", at, got, want)
		}
	}
}
