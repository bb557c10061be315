package gateway_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/google/go-cmp/cmp"
)

func jobProgressIn(t *testing.T, frames []heard) (out []events.JobProgressData) {
	t.Helper()
	for _, h := range frames {
		if h.m.Type != events.TypeJobProgress {
			continue
		}
		var data events.JobProgressData
		if err := h.m.Decode(&data); err != nil {
			t.Fatal(err)
		}
		out = append(out, data)
	}
	return out
}

func TestOnlyTheDeskGetsWholeJobProgress(t *testing.T) {
	w := open(t, options{visited: true})
	openDesk := func(client string) *page {
		p := w.page(ann, client)
		p.say(`{"type":"workshop","data":{"all":true}}`)
		p.waitFor("workshop")
		return p
	}
	frontend, desk := w.page(ann, "tab1"), openDesk("desk1")
	w.submit(ann, "tab1", "p1")
	s := w.assign(ann, "p1").begin()
	execute := func(node string, p jobs.Progress) {
		m := events.Executing(node, node, "p1")
		w.events.Publish(jobs.Event{Job: s.lease.Job, ClientID: "tab1", Epoch: s.lease.Epoch, Type: m.Type, Text: m.Encode(), Progress: &p})
	}
	sampling := jobs.Progress{Percent: 40, Stage: jobs.Stage{Activity: jobs.ActivitySampling, Pass: 1, Passes: 2}, Step: 3, Steps: 20}
	execute("1", sampling)
	execute("2", sampling)
	execute("3", jobs.Progress{Percent: 10, Stage: jobs.Stage{Activity: jobs.ActivityDecoding}})
	s.say(events.JobProgress(events.JobProgressData{PromptID: "p1", Stage: "text from a worker"}))
	execute("4", jobs.Progress{Percent: 500, Stage: jobs.Stage{Activity: "text from a worker"}})
	late := openDesk("desk2")
	s.done("x_00001_.png")

	want := []events.JobProgressData{
		{PromptID: "p1", Percent: 40, Stage: "Sampling, pass 1 of 2", Step: 3, Steps: 20},
		{PromptID: "p1", Percent: 40, Stage: "Decoding"},
		{PromptID: "p1", Percent: 99},
	}
	for name, c := range map[string]struct {
		page *page
		want []events.JobProgressData
	}{"desk": {desk, want}, "desk opened during the job": {late, want[2:]}, "ComfyUI frontend": {frontend, nil}} {
		if diff := cmp.Diff(c.want, jobProgressIn(t, c.page.waitFor("executing p1 null"))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
