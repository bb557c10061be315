package classroom_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// TestLooksEndWithWhatAllowedThem: a look goes on for as long as what allowed it has held
// without a break. Whoever says no, and later yes, has allowed another look.
func TestLooksEndWithWhatAllowedThem(t *testing.T) {
	class, now := classroom.New(), int64(0)
	do := func(at int64, cmd cluster.Command) any {
		t.Helper()
		now = at
		change, err := class.Plan(cmd, at, "admin")
		if err != nil {
			t.Fatalf("%T: %v", cmd, err)
		}
		return change()
	}
	look := func(at int64, want int64) {
		t.Helper()
		if got := do(at, &classroom.LookAt{User: "ann"}); got != want {
			t.Errorf("a look at %d: %v, want %d", at, got, want)
		}
	}
	goes := func(began int64, want bool) {
		t.Helper()
		if got := class.GoesOn("ann", began, now); got != want {
			t.Errorf("at %d a look of %d goes on: %t", now, began, got)
		}
	}
	look(10, 0)
	if l := class.Looks("ann"); l.Asked != 10 || l.By != "admin" || len(l.Last) != 0 {
		t.Errorf("asked: %+v", l)
	}
	do(20, &classroom.AllowLook{User: "ann", Until: 100})
	look(30, 30)
	do(40, &classroom.AllowLook{User: "ann", Until: 200}) // for longer
	goes(30, true)
	do(50, &classroom.AllowLook{User: "ann"})
	goes(30, false)
	do(60, &classroom.AllowLook{User: "ann", Until: 100})
	goes(30, false)
	look(70, 70)
	do(100, &classroom.SetLooks{})
	goes(70, false) // their hour was over before the class was told
	look(110, 110)
	do(120, &classroom.SetLooks{})
	goes(110, true)
	do(130, &classroom.SetLooks{Undo: true})
	goes(110, false)
	do(140, &classroom.SetLooks{})
	goes(110, false)
	if l := class.Looks("ann"); len(l.Last) != 3 || l.Asked != 0 {
		t.Errorf("what they see: %+v", l)
	}
	if class.MayLook("bob", 139) || !class.MayLook("bob", 140) {
		t.Error("bob may be looked at when the class was told, and not before")
	}
}

func TestDeclinedLastsUntilTheNextRequestOrAnswer(t *testing.T) {
	class := classroom.New()
	ask, allow, decline := &classroom.LookAt{User: "ann"}, &classroom.AllowLook{User: "ann", Until: 100}, &classroom.AllowLook{User: "ann"}
	for i, step := range []struct {
		cmd  cluster.Command
		want int64
	}{{ask, 0}, {decline, 2}, {&classroom.LookAt{User: "ann", Results: true}, 2}, {ask, 0}, {allow, 0}, {ask, 0}, {decline, 0}, {ask, 0}, {decline, 9}} {
		change, err := class.Plan(step.cmd, int64(i+1), "admin")
		if err != nil {
			t.Fatal(err)
		}
		change()
		if got := class.Looks("ann").Declined(); got != step.want {
			t.Errorf("after step %d, Declined is %d, want %d", i+1, got, step.want)
		}
	}
}
