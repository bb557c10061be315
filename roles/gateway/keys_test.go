package gateway_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const (
	plantedKey  = "not-a-real-key"
	flowWithKey = `{"nodes":[{"id":1,"type":"Paid","widgets_values":{"text":"heavy rain","api_key":"` + plantedKey + `"}}],"links":[]}`
)

func TestStoredHandoutsAndTemplatesAreServedWithoutKeys(t *testing.T) {
	w := open(t, options{visited: true, templates: folder(t, map[string]string{"paid.json": flowWithKey})})
	w.give("Rain", flowWithKey, nil) // as earlier releases stored it
	for _, target := range []string{
		inClass("01 Rain.json"), "/userdata/workflows%2Fpaid.json", "/default_workflow", "/api/workflow_templates/workshop/paid.json",
	} {
		if body := w.get(ann, target).want(t, 200).body; strings.Contains(body, plantedKey) || !strings.Contains(body, "heavy rain") {
			t.Errorf("%s: %s", target, body)
		}
	}
	w.post(ann, inClass("01 Rain.json")+"/move/workflows%2Fmine.json", "").want(t, 200)
	if body := w.get(ann, "/userdata/workflows%2Fmine.json").want(t, 200).body; strings.Contains(body, plantedKey) {
		t.Errorf("a renamed handout is %s", body)
	}
	if problem, _ := w.gw.TemplatesProblem(); !strings.Contains(problem, "paid.json contains an API key") {
		t.Errorf("the instructor is told %q", problem)
	}
}

func TestViewersGetNoKeysFromAnyRoute(t *testing.T) {
	w := open(t, options{visited: true})
	b := w.settle(bob)
	w.post(bob, "/userdata/workflows%2F"+b.doc+"?overwrite=true", flowWithKey).want(t, 200)
	w.post(bob, "/settings/Paid.ApiKey", quoted(plantedKey)).want(t, 200)
	padded := strings.Replace(flowWithKey, "heavy", strings.Repeat("very ", 500), 1) // large enough to be compressed
	for _, id := range []string{"ended", "waiting"} {
		w.post(bob, "/prompt", `{"prompt_id":"`+id+`","prompt":`+graph(id)+`,"extra_data":{"extra_pnginfo":{"workflow":`+padded+`}}}`).want(t, 200)
	}
	w.assign(bob, "ended").begin().done("a.png")
	targets := []string{"/history/ended", "/jobs/ended", "/api/v2/jobs/ended/workflow", "/api/workflow_templates/workshop/where_you_were.json"}
	for _, take := range w.takes(bob) {
		targets = append(targets, "/workshop/takes/"+take.ID, "/workshop/takes/"+take.ID+"/workflow")
	}
	for _, route := range w.gw.Routes() {
		method, pattern, _ := strings.Cut(route, " ")
		k := law[route].class
		if method == "GET" && k != free && k != desk && pattern != "/ws" && !strings.HasSuffix(pattern, "/events") && !strings.HasSuffix(pattern, ".zip") {
			targets = append(targets, fill(pattern, b)...)
		}
	}
	at, withKey := w.look(bob, signin.Identity{}), 0
	for _, target := range targets {
		if !strings.Contains(w.get(bob, target).body, plantedKey) {
			continue
		}
		withKey++
		for _, encoding := range []string{"identity", "gzip"} {
			a := w.ask(ask{method: "GET", target: at + target, header: []string{"Accept-Encoding: " + encoding}}).want(t, 200)
			if strings.Contains(a.body, plantedKey) || !strings.HasPrefix(a.body, "{") {
				t.Errorf("%s, %s: %.200q", target, encoding, a.body)
			}
		}
	}
	if withKey < 7 {
		t.Errorf("only %d routes gave the owner their key", withKey)
	}
}
