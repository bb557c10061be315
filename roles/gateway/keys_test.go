package gateway_test

import (
	"strings"
	"testing"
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
