package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func changeMessages(all []heard) (messages []string) {
	for _, h := range all {
		if h.m.Type == "workshop_changes" {
			messages = append(messages, string(h.m.Data))
		}
	}
	return messages
}

func TestChangesReachOnlyTheirOwnersSubscribedPages(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	there := w.another(t)
	own, viewer, classmate, canvas := there.page(ann, "film"), w.listen(w.look(ann, signin.Identity{})), there.page(bob, "film"), there.stock(ann, "canvas")
	canvas.say(onDesk)
	for _, p := range []*page{own, viewer, classmate} {
		p.say(`{"type":"workshop","data":{"changes":true}}`)
		if got := changeMessages(p.waitFor("workshop_changes"))[0]; got != `{"topics":["failures","films","queue","takes","uploads","workflows"]}` {
			t.Fatalf("a new connection got %s, want every topic", got)
		}
	}
	seen := map[*page]int{own: 1, viewer: 1}
	expect := func(topic, after string) {
		t.Helper()
		for p, n := range seen {
			seen[p] = len(changeMessages(p.wait(topic+" after "+after, func(all []heard) bool {
				return slices.ContainsFunc(changeMessages(all)[n:], func(m string) bool { return strings.Contains(m, topic) })
			})))
		}
	}

	w.submit(ann, "canvas", "p1")
	expect("queue", "queueing")
	job := w.assign(ann, "p1").begin()
	result := files.PutOutputs{User: ann, Prompt: "p1", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: "a.mp4", Ref: w.put([]byte("a")), Size: 1},
	}}
	w.do(&result)
	job.done("a.mp4")
	expect("takes", "a finished job")
	result.Outputs[0].Proxies.Poster = w.put([]byte("poster"))
	w.do(&result)
	expect("takes", "a late poster")
	w.putUpload("plate.png", "plate")
	expect("uploads", "an upload")
	w.failJob(w.submit(ann, "canvas", "p2"))
	expect("failures", "a failed job")
	take := w.takes(ann)[0].ID
	for _, step := range []struct{ route, body, topic string }{
		{"takes/mark", `{"ids":["TAKE"],"mark":"star"}`, "takes"},
		{"takes/note", `{"id":"TAKE","note":"Darker"}`, "takes"},
		{"shots/rename", `{"shot_id":"wf-p1","title":"Roof"}`, "takes"},
		{"takes/move", `{"ids":["TAKE"],"title":"Pier"}`, "takes"},
		{"takes/remove", `{"ids":["TAKE"]}`, "takes"},
		{"takes/restore", `{"ids":["TAKE"]}`, "takes"},
		{"film", `{"title":"Rain"}`, "films"},
		{"failures/dismiss", `{"ids":["p2"]}`, "failures"},
		{"failures/p2/retry", `{}`, "queue"},
	} {
		w.post(ann, "/workshop/"+step.route, strings.ReplaceAll(step.body, "TAKE", take)).want(t, 200)
		expect(step.topic, step.route)
	}
	if got := changeMessages(classmate.all()); len(got) != 1 {
		t.Errorf("a classmate got %v", got)
	}
	w.do(&classroom.PutTemplate{Name: "rain", Data: comfy.Pack([]byte(`{"nodes":[]}`))})
	expect("workflows", "a new template")
	w.do(&classroom.SetTemplateForm{Name: "rain", Form: classroom.TemplateForm{Opens: classroom.OpensAsForm}})
	expect("workflows", "editing its form")
	if got := changeMessages(canvas.all()); len(got) != 0 {
		t.Errorf("a ComfyUI page got %v", got)
	}
}
