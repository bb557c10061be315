package models_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
)

func TestWorkerKeepsItsLastWord(t *testing.T) {
	tab := models.New()
	put := func(caps string, now int64) error {
		mutate, err := tab.Plan(&models.PutWorker{Worker: models.Worker{ID: "n/0", Node: "n", Caps: cluster.Ref(strings.Repeat(caps, 64))}}, now)
		if err == nil {
			mutate()
		}
		return err
	}
	for i, caps := range []string{"a", "b", "b"} {
		if err := put(caps, int64(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := put("x", 9); cluster.CodeOf(err) != cluster.Invalid {
		t.Errorf("capabilities that are no digest: %v", err)
	}
	want := []models.Worker{{ID: "n/0", Node: "n", Caps: cluster.Ref(strings.Repeat("b", 64)), Changed: 2}}
	if d := cmp.Diff(want, models.Restore(tab.Snapshot()).Workers()); d != "" {
		t.Error(d)
	}
	if _, err := tab.Plan(&models.ForgetWorker{ID: "n/1"}, 4); cluster.CodeOf(err) != cluster.NotFound {
		t.Errorf("forgetting nobody: %v", err)
	}
}

// A pack stays what it was when it was allowed, until a person says otherwise.
func TestPacksAreWhatWasAllowed(t *testing.T) {
	tab := models.New()
	ref := func(s string) cluster.Ref { return cluster.Ref(strings.Repeat(s, 64)) }
	set := func(c models.SetPack, now int64) error {
		mutate, err := tab.Plan(&c, now)
		if err == nil {
			mutate()
		}
		return err
	}
	for i, c := range []models.SetPack{
		{Name: "film", Files: ref("a"), IfAbsent: true}, {Name: "film", Files: ref("b"), IfAbsent: true}, // a machine's own setting
		{Name: "spy"}, {Name: "spy", Files: ref("c"), IfAbsent: true}, // forbidden before
		{Name: "grain", Files: ref("a")}, {Name: "grain", Files: ref("b")}, {Name: "grain", Files: ref("b")},
	} {
		if err := set(c, int64(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []models.SetPack{{Files: ref("a")}, {Name: "x", Files: "not a digest"}, {Name: strings.Repeat("x", 201), Files: ref("a")}} {
		if err := set(c, 9); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("%+v: %v", c, err)
		}
	}
	want := []models.Pack{{Name: "film", Files: ref("a"), Changed: 1}, {Name: "grain", Files: ref("b"), Changed: 6}, {Name: "spy", Changed: 3}}
	if d := cmp.Diff(want, models.Restore(tab.Snapshot()).Packs()); d != "" {
		t.Error(d)
	}
}

// People learn which GPU is which: a number stays while its machine is part of the
// workshop, and nobody else's moves when one leaves.
func TestNumbersStay(t *testing.T) {
	ids := func(s string) (out []cluster.WorkerID) {
		for _, id := range strings.Split(s, " ") {
			out = append(out, cluster.WorkerID(strings.Trim(id, "-")))
		}
		return out
	}
	var numbers []cluster.WorkerID
	for _, c := range []struct{ what, left, here, want string }{
		{"the first", "", "b/0", "b/0"},
		{"a machine with two", "", "a/0 a/1 b/0", "b/0 a/0 a/1"},
		{"another", "", "a/0 a/1 b/0 c/0", "b/0 a/0 a/1 c/0"},
		{"one is silent", "", "a/0 a/1 c/0", "b/0 a/0 a/1 c/0"},
		{"one has left", "b", "a/0 a/1 c/0", "- a/0 a/1 c/0"},
		{"two at once want neighbours", "b", "a/0 a/1 c/0 d/0 d/1", "- a/0 a/1 c/0 d/0 d/1"},
		{"one takes the free place", "b", "a/0 a/1 c/0 d/0 d/1 e/0", "e/0 a/0 a/1 c/0 d/0 d/1"},
		{"the last ones leave", "d", "a/0 a/1 c/0 e/0", "e/0 a/0 a/1 c/0"},
	} {
		numbers = models.Numbered(numbers, ids(c.here), func(id cluster.WorkerID) bool { return c.left != "" && strings.HasPrefix(string(id), c.left+"/") })
		if d := cmp.Diff(ids(c.want), numbers); d != "" {
			t.Fatalf("%s:\n%s", c.what, d)
		}
	}
}
