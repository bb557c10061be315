package packs

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
)

// deskWith returns a leader that has one machine for each set of task reports.
func deskWith(reports ...map[string]operations.Progress) *Desk {
	var machines []world.Machine
	for _, tasks := range reports {
		tasks[operations.SetUp] = operations.Progress{Phase: operations.Ready}
		machine := world.Machine{Report: operations.Report{Tasks: tasks}.Bounded()}
		machine.Name = "gpu"
		machines = append(machines, machine)
	}
	return &Desk{World: &world.World{Machines: func() []world.Machine { return machines }}}
}

func TestLeaderRemovesThePacksThatMachinesAgreeOn(t *testing.T) {
	e := operations.Environment{Name: common, Packs: []operations.Pin{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
	blames := func(packs ...string) map[string]operations.Progress {
		p := operations.Progress{Phase: operations.Starting, Failed: true, Blames: packs[0]}
		for _, name := range packs {
			p.Faults = append(p.Faults, operations.Fault{Pack: name, Lines: []string{"error in " + name}})
		}
		return map[string]operations.Progress{e.Key(): p}
	}
	released := map[string]operations.Progress{e.Key(): {Phase: operations.Starting, Failed: true, Blames: "c", Lines: []string{"last words"}}}
	const a, b = "{a [gpu says: error in a]}", "{b [gpu says: error in b]}"
	for name, c := range map[string]struct {
		desk *Desk
		want string
	}{
		"two at once":             {deskWith(blames("a", "b"), blames("b", "a")), "[" + a + " " + b + "]"},
		"one fails only here":     {deskWith(blames("a", "b"), blames("b")), "[" + b + "]"},
		"different crashes":       {deskWith(blames("a"), blames("b")), "[" + a + "]"},
		"released machine":        {deskWith(released), "[{c [gpu says: last words]}]"},
		"released and current":    {deskWith(blames("a"), released), "[" + a + "]"},
		"another is still trying": {deskWith(blames("a"), map[string]operations.Progress{}), "[]"},
	} {
		if got := fmt.Sprint(c.desk.broken(e)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
