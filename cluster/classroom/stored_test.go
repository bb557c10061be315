package classroom_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

func TestReplacingATemplateKeepsItsListing(t *testing.T) {
	table := classroom.New()
	err := edit(table, &classroom.PutTemplate{Name: "rain", Data: []byte("a"), Title: "Rain"}, &classroom.MarkTemplateQueued{Name: "rain", Changed: 1},
		&classroom.OrderTemplates{Names: []string{"fog", "rain"}}, &classroom.HideTemplate{Name: "rain", Hidden: true})
	if err != nil || !table.StoredTemplates()[0].Queued {
		t.Fatalf("%+v, %v", table.StoredTemplates(), err)
	}
	// The second command is a late report about the first version.
	err = edit(table, &classroom.PutTemplate{Name: "rain", Data: []byte("b"), Title: "Other", Replace: true}, &classroom.MarkTemplateQueued{Name: "rain", Changed: 1})
	table = classroom.Restore(table.Snapshot())
	if want := []classroom.StoredTemplate{{Name: "rain", Data: []byte("b"), Added: 1, Changed: 2}}; err != nil || !reflect.DeepEqual(table.StoredTemplates(), want) {
		t.Errorf("%+v, %v", table.StoredTemplates(), err)
	}
	if got := classroom.FindListing(table.Listings(), "rain"); got != (classroom.Listing{Name: "rain", Title: "Rain", Position: 2, Hidden: true}) {
		t.Errorf("listing = %+v", got)
	}
	err = edit(table, &classroom.OrderTemplates{Names: []string{"rain"}}, &classroom.RemoveTemplate{Name: "rain"})
	if err != nil || len(table.Listings())+len(table.StoredTemplates()) > 0 {
		t.Errorf("left behind: %+v, %v", table.Snapshot(), err)
	}
}

func TestStoredTemplateLimits(t *testing.T) {
	table := classroom.New()
	for i := range classroom.MaxStoredTemplates {
		if err := edit(table, &classroom.PutTemplate{Name: fmt.Sprint(i), Data: []byte("a")}); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		cmd  cluster.Command
		want cluster.Code
	}{
		{&classroom.PutTemplate{Name: "more", Data: []byte("a")}, cluster.Quota},
		{&classroom.PutTemplate{Name: "1", Data: []byte("a")}, cluster.Conflict},
		{&classroom.PutTemplate{Name: "1", Data: make([]byte, classroom.MaxData+1), Replace: true}, cluster.Invalid},
		{&classroom.PutTemplate{Name: "1", Data: make([]byte, classroom.MaxData), Replace: true}, ""},
		{&classroom.PutTemplate{Name: "../1", Data: []byte("a")}, cluster.Invalid},
		{&classroom.RemoveTemplate{Name: "more"}, cluster.NotFound},
	} {
		if err := edit(table, tc.cmd); cluster.CodeOf(err) != tc.want {
			t.Errorf("%T: got %v, want code %q", tc.cmd, err, tc.want)
		}
	}
}

func TestOnlyTheFirstReportOfARehearsalCounts(t *testing.T) {
	rehearsed, replaced := cluster.Ref(strings.Repeat("a", 64)), cluster.Ref(strings.Repeat("b", 64))
	table, first := classroom.New(), classroom.TemplateResult{Rehearsal: 5, Version: rehearsed, Passed: true}
	err := edit(table, &classroom.SetTemplateResult{Name: "rain", Result: first},
		&classroom.SetTemplateResult{Name: "rain", Result: classroom.TemplateResult{Rehearsal: 5, Version: replaced, Passed: true}})
	if got := classroom.FindListing(table.Listings(), "rain").Result; err != nil || got != first {
		t.Errorf("result = %+v, %v", got, err)
	}
}
