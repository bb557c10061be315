package signin_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const classroom = "10.0.0.1"

// card gives somebody a card and returns its text.
func (s *shared) card(t testing.TB, u cluster.User) string {
	t.Helper()
	text, row := signin.NewCard(s.clock())
	s.do(t, &people.GiveCard{Name: u, Card: row})
	return text
}

// TestCardOpensALaptopAndAPhone: at any gateway, as often as a card may, for as long.
func TestCardOpensALaptopAndAPhone(t *testing.T) {
	w := newShared(t, "user001")
	gates := []*signin.SignIn{w.gateway(t), w.gateway(t)}
	text := w.card(t, "user001")
	if len(text) > 20 {
		t.Errorf("%d letters make a large code", len(text))
	}
	for i := range signin.CardUses {
		g := gates[i%2]
		for range 3 { // a camera that looks ahead
			if u, err := g.LinkFor(text, classroom); u != "user001" || err != nil {
				t.Fatal(u, err)
			}
		}
		id, err := g.Redeem(t.Context(), text, classroom)
		if err != nil || id.User != "user001" || id.Instructor {
			t.Fatalf("time %d: %+v, %v", i+1, id, err)
		}
		if u, _ := whose(gates[0], session(t, g, id)); u != "user001" {
			t.Fatalf("time %d: the session is %q's", i+1, u)
		}
	}
	if _, err := gates[0].Redeem(t.Context(), text, classroom); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("once more: %v", err)
	}
	late := w.card(t, "user001")
	w.later(signin.CardLife)
	if _, err := gates[1].Redeem(t.Context(), late, classroom); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("after a month: %v", err)
	}
}

// TestCardThatEnded: the old card of a person who got another, or who may not come in.
func TestCardThatEnded(t *testing.T) {
	for what, end := range map[string]func(w *shared){
		"another card": func(w *shared) { w.card(t, "user001") },
		"a reset":      func(w *shared) { w.password(t, "user001", "new") },
		"being blocked and unblocked": func(w *shared) {
			w.do(t, &people.Disable{Name: "user001"})
			w.do(t, &people.Disable{Name: "user001", Undo: true})
		},
		"removal": func(w *shared) { w.do(t, &people.Remove{Name: "user001"}) },
		"removal, and somebody new of that name": func(w *shared) {
			w.do(t, &people.Remove{Name: "user001"})
			w.password(t, "user001", "new")
		},
	} {
		w := newShared(t, "user001")
		g := w.gateway(t)
		text := w.card(t, "user001")
		end(w)
		if u, err := g.LinkFor(text, classroom); u != "" || cluster.CodeOf(err) != cluster.Unauthorized {
			t.Errorf("after %s: %q, %v", what, u, err)
		}
		if id, err := g.Redeem(t.Context(), text, classroom); id.User != "" || err == nil {
			t.Errorf("after %s it signs %q in", what, id.User)
		}
	}
}

// TestCardsAreNotGuessed: a class with last week's cards is told so, and who tries on is not
// looked at; others are.
func TestCardsAreNotGuessed(t *testing.T) {
	w := newShared(t, "user001")
	g := w.gateway(t)
	text := w.card(t, "user001")
	for i := range 30 {
		if _, err := g.LinkFor(strings.Repeat("A", 20), classroom); cluster.CodeOf(err) != cluster.Unauthorized {
			t.Fatalf("old card %d: %v", i, err)
		}
	}
	if _, err := g.LinkFor(text, classroom); cluster.CodeOf(err) != cluster.Quota {
		t.Errorf("after 30 wrong ones: %v", err)
	}
	if u, err := g.LinkFor(text, "10.0.0.2"); u != "user001" || err != nil {
		t.Errorf("from elsewhere: %q, %v", u, err)
	}
	w.later(6 * time.Second)
	if u, err := g.LinkFor(text, classroom); u != "user001" || err != nil {
		t.Errorf("a moment later: %q, %v", u, err)
	}
}

// TestWordsOfACardAsAPhoneWritesThem
func TestWordsOfACardAsAPhoneWritesThem(t *testing.T) {
	w := newShared(t)
	w.password(t, "user001", "tulip-bargain-turnip-knapsack")
	w.password(t, "user002", "Tulip Bargain Turnip Knapsack") // chosen by hand, before there were cards
	g := w.gateway(t)
	for typed, want := range map[string]bool{"tulip-bargain-turnip-knapsack": true, "Tulip bargain turnip knapsack ": true, "tulip bargain turnip": false, "Tulip bargain turnip canoe": false} {
		if id, err := g.Password(t.Context(), "user001", typed, classroom); (err == nil && id.User == "user001") != want {
			t.Errorf("%q: %+v, %v", typed, id, err)
		}
	}
	if _, err := g.Password(t.Context(), "user002", "Tulip Bargain Turnip Knapsack", classroom); err != nil {
		t.Errorf("a password that only looks like ours: %v", err)
	}
}
