package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// What is put before another job stands right behind the one that stood before that, in
// every mode; and among others nobody's turn changes, nor that of who comes later.
func TestMoveBeforeAnother(t *testing.T) {
	at := func(u cluster.User, n int, more ...func(*jobs.Job)) jobs.Job {
		j := with(waitingOf(u, n), func(j *jobs.Job) { j.Created = now - 1000 })
		for _, change := range more {
			change(&j)
		}
		return j
	}
	late := &jobs.Submit{ID: jobs.ID{User: "eva", Prompt: "p9"}, BodyHash: "h", Body: []byte("b"), Priority: jobs.Normal}
	apply := func(tab *jobs.Table, cmd cluster.Command) {
		t.Helper()
		change, _, err := tab.Plan(cmd, now)
		if err != nil {
			t.Fatal(err)
		}
		change()
	}
	for _, mode := range policy.Modes() {
		look := func(tab *jobs.Table) (f *policy.Forecast, order []string) {
			f = policy.Look(policy.View{Jobs: tab, Mode: mode, Now: now, Idle: []jobs.Claim{worker("a")}})
			f.Each(tab, func(j *jobs.Job, _ jobs.Turn) { order = append(order, j.ID.Prompt) })
			return f, order
		}
		for _, tt := range []struct {
			ids    []int // what moves, by its place in the list
			before int   // -1 = to the end
		}{{[]int{5}, 2}, {[]int{1}, 4}, {[]int{6, 3}, 1}, {[]int{4}, 0}, {[]int{0}, -1}, {[]int{2, 4}, -1}, {[]int{3}, 3}} {
			line := func() *jobs.Table {
				rows := []jobs.Job{at("ann", 1), at("ann", 2), at("ann", 3, priority(jobs.High)), at("bob", 4, priority(jobs.Low)), at("bob", 5), at("cec", 6), at("dan", 7, priority(jobs.Instructor))}
				return jobs.Restore(jobs.Snapshot{Rows: rows, Seq: 7})
			}
			tab := line()
			f, was := look(tab)
			var ids []jobs.ID
			var moved []string
			for _, place := range tt.ids {
				ids, moved = append(ids, f.Told[place].Job), append(moved, was[place])
			}
			var before *jobs.ID
			stay := was
			if tt.before >= 0 {
				before, stay = &f.Told[tt.before].Job, was[:tt.before]
			}
			stay = slices.DeleteFunc(slices.Clone(stay), func(p string) bool { return slices.Contains(moved, p) })
			m, err := f.Move(tab, ids, before)
			if err != nil {
				t.Fatal(err)
			}
			apply(tab, m)
			_, is := look(tab)
			name := fmt.Sprintf("%s: %v of %v before %d: %v", mode, moved, was, tt.before, is)
			first := 0
			if n := len(stay); n > 0 {
				first = slices.Index(is, stay[n-1]) + 1
			}
			if got := is[first:min(len(is), first+len(moved))]; !slices.Equal(got, moved) {
				t.Errorf("%s: %v stand there", name, got)
			}
			others := func(all []string) []string {
				return slices.DeleteFunc(slices.Clone(all), func(p string) bool {
					return slices.ContainsFunc(ids, func(id jobs.ID) bool { j, _ := tab.Job(jobs.ID{User: id.User, Prompt: p}); return j.Seq > 0 })
				})
			}
			if a, b := others(was), others(is); !slices.Equal(a, b) {
				t.Errorf("%s: others stood as %v and stand as %v", name, a, b)
			}
			if begins := told(policy.Pick(policy.View{Jobs: tab, Mode: mode, Now: now, Idle: []jobs.Claim{worker("a")}})); begins != is[0]+">a" {
				t.Errorf("%s: %s begins", name, begins)
			}
			for _, how := range []cluster.Command{m, &jobs.Front{IDs: ids}} {
				back := line()
				apply(back, how)
				g, _ := look(back)
				apply(back, g.Back(back, ids))
				if _, is := look(back); !slices.Equal(is, was) {
					t.Errorf("%s: after Undo they stand as %v", name, is)
				}
			}
			undisturbed := line()
			apply(undisturbed, late)
			apply(tab, late)
			_, was = look(undisturbed)
			if _, is = look(tab); !slices.Equal(others(was), others(is)) {
				t.Errorf("%s: who comes later stands in %v and not in %v", name, others(is), others(was))
			}
		}
	}
}

// The queue moves on while somebody drags.
func TestMoveWhileThingsChange(t *testing.T) {
	runs := jobs.Job{ID: jobs.ID{User: "ann", Prompt: "r"}, Seq: 1, Order: 1, State: jobs.Running, Worker: "a", Started: now - 1000}
	tab := queue(runs, waitingOf("ann", 2), waitingOf("bob", 3), with(waitingOf("cec", 4), urgent(-1)))
	id := func(u cluster.User, p string) *jobs.ID { return &jobs.ID{User: u, Prompt: p} }
	for _, tt := range []struct {
		name    string
		moves   jobs.ID
		before  *jobs.ID
		want    string
		refused cluster.Code
	}{
		{"before one that has begun: to the front", *id("bob", "p3"), id("ann", "r"), "p4 p3 p2", ""},
		{"before one that is to begin now", *id("ann", "p2"), id("cec", "p4"), "", cluster.Conflict},
		{"before one that nobody knows", *id("ann", "p2"), id("cec", "p9"), "", cluster.NotFound},
		{"what was to begin now waits again", *id("cec", "p4"), id("ann", "p2"), "p3 p4 p2", ""},
		{"one that has begun stays", *id("ann", "r"), id("ann", "p2"), "p3 p4 p2", ""},
	} {
		f := policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{worker("a")}})
		m, err := f.Move(tab, []jobs.ID{tt.moves}, tt.before)
		var change func() any
		if err == nil {
			change, _, err = tab.Plan(m, now)
		}
		if cluster.CodeOf(err) != tt.refused {
			t.Fatalf("%s: %v", tt.name, err)
		}
		if err != nil {
			continue
		}
		change()
		var got []string
		policy.Look(policy.View{Jobs: tab, Mode: policy.FIFO, Now: now, Busy: []jobs.Claim{worker("a")}}).Each(tab, func(j *jobs.Job, _ jobs.Turn) { got = append(got, j.ID.Prompt) })
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %v, want %s", tt.name, got, tt.want)
		}
	}
}
