package classroom_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// do applies a command at a time and returns its answer, or how it was refused.
func do(tab *classroom.Table, cmd cluster.Command, now int64) any {
	change, err := tab.Plan(cmd, now, "admin")
	if err != nil {
		return cluster.CodeOf(err)
	}
	return change()
}

// Two sentences of one moment can be told apart and taken back; the newest are kept, and
// nobody reads what was said to others.
func TestSaid(t *testing.T) {
	tab := classroom.New()
	first, second := do(tab, &classroom.Say{Text: " Lunch "}, 7), do(tab, &classroom.Say{Text: "Come to me", To: []cluster.User{"ann"}}, 7)
	if first != int64(7) || second != int64(8) {
		t.Fatalf("they are named %v and %v", first, second)
	}
	heard := func(u cluster.User) (out []string) {
		for _, s := range tab.Said() {
			if s.For(u) {
				out = append(out, s.Text)
			}
		}
		return out
	}
	if a, b := fmt.Sprint(heard("ann")), fmt.Sprint(heard("bob")); a != "[Lunch Come to me]" || b != "[Lunch]" {
		t.Errorf("ann hears %s, bob %s", a, b)
	}
	if got := do(tab, &classroom.Say{Undo: 7}, 9); got != nil || fmt.Sprint(heard("bob")) != "[]" {
		t.Errorf("taking it back: %v, bob hears %v", got, heard("bob"))
	}
	for name, refused := range map[string]classroom.Say{
		"nothing": {Text: "  "}, "too much": {Text: strings.Repeat("x", 501)}, "no text": {Text: "\xff"}, "to nobody's name": {Text: "x", To: []cluster.User{"/"}}, "gone already": {Undo: 7},
	} {
		if code, is := do(tab, &refused, 9).(cluster.Code); !is {
			t.Errorf("%s is said: %v", name, code)
		}
	}
	for i := range int64(100) {
		do(tab, &classroom.Say{Text: fmt.Sprint(i)}, 10+i)
	}
	if all := tab.Said(); len(all) != 50 || all[49].Text != "99" {
		t.Errorf("%d are kept, the last is %+v", len(all), all[len(all)-1])
	}
}

// A hand that is up keeps its turn when its text changes, also in a copy of the table.
func TestHands(t *testing.T) {
	tab := classroom.New()
	do(tab, &classroom.RaiseHand{User: "bob", Text: "Where?"}, 7)
	do(tab, &classroom.RaiseHand{User: "ann"}, 8)
	do(tab, &classroom.RaiseHand{User: "bob", Text: strings.Repeat("é", 400)}, 9)
	tab = classroom.Restore(tab.Snapshot())
	up := tab.Hands()
	if len(up) != 2 || up[0].User != "bob" || up[0].At != 7 || len(up[0].Text) > 500 || !strings.HasPrefix(up[0].Text, "éé") {
		t.Errorf("hands %+v", up)
	}
	do(tab, &classroom.RaiseHand{User: "bob", Undo: true}, 10)
	do(tab, &classroom.RaiseHand{User: "bob", Undo: true}, 10)
	if _, up := tab.Hand("bob"); up || len(tab.Hands()) != 1 {
		t.Errorf("hands %+v", tab.Hands())
	}
}
