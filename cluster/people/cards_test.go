package people_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

func card(id string, uses int64) people.Pass {
	return people.Pass{ID: id, Kind: people.Card, Until: 1 << 40, Left: uses}
}

// TestCardSignsInSoOften: as often as it says, beside a link, and no more.
func TestCardSignsInSoOften(t *testing.T) {
	p := newPasses(t)
	for i, s := range []struct {
		cmd  cluster.Command
		want cluster.Code
	}{
		{&people.GiveCard{Name: "ann", Card: card("c1", 2)}, ""},
		{&people.Give{Name: "ann", Pass: link("l1", 1<<40)}, ""},
		{&people.Redeem{Name: "ann", ID: "c1"}, ""},
		{&people.Redeem{Name: "ann", ID: "l1"}, ""},
		{&people.Redeem{Name: "ann", ID: "l1"}, cluster.Conflict},
		{&people.Redeem{Name: "ann", ID: "c1"}, ""},
		{&people.Redeem{Name: "ann", ID: "c1"}, cluster.Conflict},
		{&people.GiveCard{Name: "ann", Card: card("c2", 0)}, cluster.Invalid},
		{&people.GiveCard{Name: "ann", Card: link("c2", 1<<40)}, cluster.Invalid},
		{&people.GiveCard{Name: "ann", Card: card("c2", 1), New: true, Hash: "h"}, cluster.Conflict},
	} {
		if got := p.do(s.cmd); got != s.want {
			t.Errorf("step %d, %+v: %q, want %q", i, s.cmd, got, s.want)
		}
	}
}

func TestWhatEndsACard(t *testing.T) {
	for what, ends := range map[string]cluster.Command{
		"another card":             &people.GiveCard{Name: "ann", Card: card("c2", 9)},
		"another password":         &people.Put{Name: "ann", Hash: "i"},
		"being blocked":            &people.Disable{Name: "ann"},
		"signing out everywhere":   &people.EndPass{Name: "ann", All: true},
		"being removed":            &people.Remove{Name: "ann"},
		"another card, and a word": &people.GiveCard{Name: "ann", Hash: "i", Card: card("c2", 9)},
	} {
		p := newPasses(t)
		p.do(&people.GiveCard{Name: "ann", Card: card("c1", 9)})
		if u, _, ok := p.Card("c1"); !ok || u != "ann" {
			t.Fatalf("whose is the card? %q", u)
		}
		if got := p.do(ends); got != "" {
			t.Errorf("%s: %q", what, got)
		}
		p.do(&people.Disable{Name: "ann", Undo: true})
		if _, _, ok := p.Card("c1"); ok {
			t.Errorf("%s does not end it", what)
		}
	}
}

// TestWhoWasRemovedIsKnown: gateways that are started with their name see that they are gone,
// and who comes back is as before, unless all was to go.
func TestWhoWasRemovedIsKnown(t *testing.T) {
	for _, files := range []bool{false, true} {
		p := newPasses(t)
		given := &people.Given{Name: "ann", Hash: "given"}
		p.do(given)
		p.do(&people.Call{Name: "ann", Title: "Ann Lee"})
		p.do(&people.Visit{Name: "ann"})
		visited := p.now
		for _, s := range []struct {
			cmd  cluster.Command
			want cluster.Code
		}{
			{&people.Remove{Name: "ann", Files: files}, ""}, {given, cluster.NotFound}, {&people.Remove{Name: "ann"}, cluster.NotFound}, {&people.Remove{Name: "bob", Files: true}, cluster.NotFound},
		} {
			if got := p.do(s.cmd); got != s.want {
				t.Errorf("%+v: %q, want %q", s.cmd, got, s.want)
			}
		}
		p.Table = people.Restore(p.Snapshot())
		if _, there := p.Person("ann"); there || !p.Gone("ann") || p.Gone("bob") {
			t.Error("she is not gone")
		}
		p.do(&people.GiveCard{Name: "ann", New: true, Hash: "h", Card: card("c1", 9)})
		want := people.Person{Name: "ann", Hash: "h", Created: p.now, Changed: p.now, Given: "given", Title: "Ann Lee", Visited: visited}
		if files {
			want.Title, want.Visited = "", 0
		}
		got, _ := p.Person("ann")
		if d := cmp.Diff(want, got); d != "" || p.Gone("ann") {
			t.Errorf("with her files gone %t: %s", files, d)
		}
	}
}
