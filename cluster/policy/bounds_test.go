package policy_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// TestBoundsFollowTheLoad has a GPU with the video model loaded, and an image job p1 that has been
// passed over for five minutes. Only wide bounds let the video job p2 go first. The forecast must agree.
func TestBoundsFollowTheLoad(t *testing.T) {
	type class struct {
		people, each int   // who have video jobs of 90 s waiting
		switchCost   int64 // -1: never measured
		age          int64 // of the video jobs
		first        func(*jobs.Job)
		video        func(*jobs.Job)
		view         policy.View

		instructorWaits bool // behind the first job
	}
	paused := map[cluster.User]bool{}
	for n := 1; n < 10; n++ {
		paused[cluster.User(fmt.Sprint("u", n))] = true
	}
	for name, tt := range map[string]struct {
		change func(*class)
		want   string
	}{
		"overload":             {func(*class) {}, "p2"},
		"later arrivals":       {func(c *class) { c.age = 200_000 }, "p1"},
		"short queue":          {func(c *class) { c.people = 3 }, "p1"},
		"one person's batch":   {func(c *class) { c.people, c.each = 1, 100 }, "p1"},
		"second GPU":           {func(c *class) { c.people, c.view.Busy = 8, []jobs.Claim{worker("b")} }, "p1"},
		"unsuitable GPU":       {func(c *class) { c.view.Busy = []jobs.Claim{worker("b", "Other")} }, "p2"},
		"free switching":       {func(c *class) { c.switchCost = 0 }, "p1"},
		"unknown cost":         {func(c *class) { c.switchCost = -1 }, "p1"},
		"paused people":        {func(c *class) { c.view.Paused.Users = paused }, "p1"},
		"overnight renders":    {func(c *class) { c.video = priority(jobs.Overnight) }, "p1"},
		"instructor's own job": {func(c *class) { c.first = priority(jobs.Instructor) }, "p1"},
		"instructor's next":    {func(c *class) { c.instructorWaits = true }, "p1"},
		"moved to the front":   {func(c *class) { c.first = front }, "p1"},
		"prioritised person":   {func(c *class) { c.view.Boosted = map[cluster.User]bool{"ann": true} }, "p1"},
		"fixed bounds":         {func(c *class) { c.view.Bounds = policy.NarrowBounds() }, "p1"},
	} {
		c := class{people: 10, each: 1, switchCost: 40_000, age: 400_000, first: func(*jobs.Job) {}, video: func(*jobs.Job) {}}
		tt.change(&c)
		first := with(with(waitingOf("ann", 1, "X"), formed("I", "image")), c.first)
		rows := []jobs.Job{first, ran(1, "a", "V", "video", 1, 90_000+c.switchCost)}
		if c.switchCost >= 0 {
			rows = append(rows, ran(2, "a", "V", "video", 200_000, 90_000))
		}
		for n := range c.people * c.each {
			j := with(waitingOf(cluster.User(fmt.Sprint("u", n%c.people)), n+2, "X"), formed("V", "video"))
			j.Created = now - c.age
			if n > 0 {
				c.video(&j)
			}
			rows = append(rows, j)
		}
		if c.instructorWaits {
			running := func(j *jobs.Job) { j.State, j.GpuDone, j.Ended, j.EndNumber = jobs.Running, 0, 0, 0 }
			rows = append(rows, with(ran(3, "b", "O", "other", now-1000, 0), running)) // so that the instructor has used more time
			rows = append(rows, with(with(waitingOf("zoe", 500, "X"), formed("I", "image")), priority(jobs.Instructor)))
		}
		v := c.view
		v.Jobs, v.Now, v.Mode, v.Idle = queue(rows...), now, policy.Fair, []jobs.Claim{worker("a")}
		v.Passed = map[jobs.ID]int64{first.ID: now - 300_000}
		if got := told(policy.Pick(v)); got != tt.want+">a" {
			t.Errorf("%s: assigned %s, want %s>a", name, got, tt.want)
		}
		v.Idle, v.Busy = nil, append(v.Idle, v.Busy...)
		if got := policy.Look(v).Told[0].Job.Prompt; got != tt.want {
			t.Errorf("%s: the forecast starts with %s, want %s", name, got, tt.want)
		}
	}
}
