package policy_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// TestBoundsFollowTheLoad has a GPU with the video model loaded, and an image job p1 that has been
// waiting for ten minutes and passed over for 200 seconds. Only wide bounds let the video job p2 go first.
// The forecast must agree.
func TestBoundsFollowTheLoad(t *testing.T) {
	type class struct {
		people, each int   // who have video jobs of 90 s waiting
		switchCost   int64 // -1: never measured
		age          int64 // of the video jobs
		first        func(*jobs.Job)
		video        func(*jobs.Job)
		view         policy.View

		instructorNeeds string // the node class of an instructor's job behind the first; "": there is no such job
		imageElsewhere  bool   // a second GPU is about to finish an image
	}
	paused := map[cluster.User]bool{}
	for n := 1; n < 10; n++ {
		paused[cluster.User(fmt.Sprint("u", n))] = true
	}
	waited := func(ms int64) func(*jobs.Job) { return func(j *jobs.Job) { j.Created = now - ms } }
	newInstructors := func(j *jobs.Job) { j.Priority, j.Created = jobs.Instructor, now-1000 }
	// A starved job is only passed over for a GPU that has its models and will soon be free.
	twoGPUs := func(wait int64) func(*class) {
		return func(c *class) { c.people, c.imageElsewhere, c.first, c.age = 20, true, waited(wait), wait-60_000 }
	}
	for name, tt := range map[string]struct {
		change func(*class)
		want   string
	}{
		"overload":               {func(*class) {}, "p2"},
		"later arrivals":         {func(c *class) { c.age = 100_000 }, "p1"},
		"nearly starved":         {twoGPUs(1_390_000), "p2"},
		"starved":                {twoGPUs(1_410_000), "p1"},
		"instructor's new job":   {func(c *class) { c.first = newInstructors }, "p1"},
		"instructor's stuck job": {func(c *class) { c.instructorNeeds = "Missing" }, "p2"},
		"short queue":            {func(c *class) { c.people = 3 }, "p1"},
		"one person's batch":     {func(c *class) { c.people, c.each = 1, 100 }, "p1"},
		"second GPU":             {func(c *class) { c.people, c.view.Busy = 8, []jobs.Claim{worker("b")} }, "p1"},
		"one GPU listed twice":   {func(c *class) { c.people, c.view.Busy = 8, []jobs.Claim{worker("a", "X")} }, "p2"},
		"unsuitable GPU":         {func(c *class) { c.view.Busy = []jobs.Claim{worker("b", "Other")} }, "p2"},
		"free switching":         {func(c *class) { c.switchCost = 0 }, "p1"},
		"unknown cost":           {func(c *class) { c.switchCost = -1 }, "p1"},
		"paused people":          {func(c *class) { c.view.Paused.Users = paused }, "p1"},
		"overnight renders":      {func(c *class) { c.video = priority(jobs.Overnight) }, "p1"},
		"instructor's own job":   {func(c *class) { c.first = priority(jobs.Instructor) }, "p1"},
		"instructor's next":      {func(c *class) { c.instructorNeeds = "X" }, "p1"},
		"moved to the front":     {func(c *class) { c.first = front }, "p1"},
		"prioritised person":     {func(c *class) { c.view.Boosted = map[cluster.User]bool{"ann": true} }, "p1"},
		"fixed bounds":           {func(c *class) { c.view.Bounds = policy.NarrowBounds() }, "p1"},
	} {
		c := class{people: 10, each: 1, switchCost: 40_000, age: 400_000, first: func(*jobs.Job) {}, video: func(*jobs.Job) {}}
		tt.change(&c)
		first := with(with(with(waitingOf("ann", 1, "X"), formed("I", "image")), waited(600_000)), c.first)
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
		running := func(j *jobs.Job) { j.State, j.GpuDone, j.Ended, j.EndNumber = jobs.Running, 0, 0, 0 }
		if c.imageElsewhere {
			rows, c.view.Busy = append(rows, with(ran(3, "b", "I", "image", now-1000, 0), running)), []jobs.Claim{worker("b")}
		}
		if c.instructorNeeds != "" {
			rows = append(rows, with(ran(3, "b", "O", "other", now-1000, 0), running)) // so that the instructor has used more time
			rows = append(rows, with(with(waitingOf("zoe", 500, c.instructorNeeds), formed("I", "image")), priority(jobs.Instructor)))
		}
		v := c.view
		v.Jobs, v.Now, v.Mode, v.Idle = queue(rows...), now, policy.Fair, []jobs.Claim{worker("a", "X")}
		v.Passed = map[jobs.ID]int64{first.ID: now - 200_000}
		if got := told(policy.Pick(v)); got != tt.want+">a" {
			t.Errorf("%s: assigned %s, want %s>a", name, got, tt.want)
		}
		v.Idle, v.Busy = nil, append(v.Idle, v.Busy...)
		if got := policy.Look(v).Told[0].Job.Prompt; got != tt.want {
			t.Errorf("%s: the forecast starts with %s, want %s", name, got, tt.want)
		}
	}
}
