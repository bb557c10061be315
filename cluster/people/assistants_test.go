package people_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

func TestAssistantsAndParticipantsNeverShareAUsername(t *testing.T) {
	table := people.New()
	card := func(id string) people.Pass { return people.Pass{ID: id, Kind: people.Card, Until: 100, Left: 1} }
	add := func(u cluster.User, title string) cluster.Command {
		return &people.PutAssistant{Name: u, Title: title, New: true, Hash: "h", Card: card(string(u))}
	}
	apply := func(cmd cluster.Command, want cluster.Code) {
		t.Helper()
		change, err := table.Plan(cmd, 1)
		if cluster.CodeOf(err) != want {
			t.Fatalf("%+v: got %v, want %q", cmd, err, want)
		}
		if err == nil {
			change()
		}
		table = people.Restore(table.Snapshot())
	}
	apply(&people.Put{Name: "ann", Hash: "h"}, "")
	apply(&people.Put{Name: "bob", Hash: "h"}, "")
	apply(&people.Remove{Name: "bob"}, "")
	apply(add("ANN", "Ann"), cluster.Conflict)
	apply(add("bob", "Bob"), cluster.Conflict)
	apply(add("sam", ""), cluster.Invalid)
	apply(add("sam", "local/root"), cluster.Invalid)
	apply(add("sam", "Sam Rivera"), "")
	apply(add("sam2", "Sam  Rivera"), cluster.Conflict)

	apply(&people.Put{Name: "Sam", Hash: "h"}, cluster.Conflict)
	apply(&people.GiveCard{Name: "sam", New: true, Hash: "h", Card: card("x")}, cluster.Conflict)
	apply(&people.GiveCard{Name: "sam", Card: card("x")}, cluster.NotFound)
	apply(&people.Give{Name: "sam", Pass: people.Pass{ID: "x", Kind: people.Token, Until: 100}}, cluster.NotFound)
	apply(&people.PutAssistant{Name: "ann", Hash: "h", Card: card("x")}, cluster.NotFound)
	if len(table.People()) != 1 {
		t.Errorf("participants: %v", table.People())
	}

	apply(&people.PutAssistant{Name: "SAM", Hash: "new", Card: card("second")}, "")
	if _, _, works := table.Card("sam"); works {
		t.Error("the first card works after a reset")
	}
	if u, _, _ := table.Card("second"); u != "sam" {
		t.Errorf("the second card belongs to %q", u)
	}
	apply(&people.RemoveAssistant{Name: "sam"}, "")
	apply(&people.Put{Name: "sam", Hash: "h"}, "")
	if _, _, works := table.Card("second"); works {
		t.Error("a removed assistant's card opens a participant's workspace")
	}

	for i := range people.MaxAssistants {
		apply(add(cluster.User(fmt.Sprint("a", i)), fmt.Sprint("A", i)), "")
	}
	apply(add("extra", "Extra"), cluster.Quota)
}
