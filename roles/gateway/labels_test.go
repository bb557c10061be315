package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

func TestParticipantsSeeTemplateTitles(t *testing.T) {
	w := sharedIDWorld(t)
	template := w.get(ann, workflowRoute("ltx_distilled")).want(t, 200).body
	w.give("ltx_distilled", strings.Replace(template, "distilled.safetensors", "rain.safetensors", 1), nil)
	w.renderShot("p1", template)
	w.renderShot("p2", w.get(ann, workflowRoute("Class/01 ltx_distilled")).want(t, 200).body)
	for prompt, want := range map[string]string{"p1": "LTX Distilled", "p2": "Class/01 LTX Distilled"} {
		if got := w.job(ann, prompt).Title; got != want {
			t.Errorf("job %s is named %q, want %q", prompt, got, want)
		}
	}

	w.post(ann, workflowRoute("ltx_distilled"), template).want(t, 200)
	w.do(&classroom.SetTemplateTitle{Name: "ltx_distilled", Title: "Quick draft"})
	for target, wanted := range map[string][]string{
		"/workshop/takes": {`"shot":"ltx_distilled"`, `"shot_title":"Quick draft"`, `"shot_title":"Class/01 Quick draft"`, `"shot_titles":{`},
		"/workshop/desk":  {`"shot":"ltx_distilled"`, `"shot_title":"Quick draft"`},
		"/workshop/class": {`"name":"ltx_distilled"`, `"title":"Quick draft"`},
	} {
		body := w.get(ann, target).want(t, 200).body
		for _, want := range wanted {
			if !strings.Contains(body, want) {
				t.Errorf("%s lacks %s: %s", target, want, body)
			}
		}
	}

	w.post(ann, workflowRoute("my_own_name"), workflowWith("mine", "dev.safetensors")).want(t, 200)
	w.renderShot("p3", workflowWith("mine", "dev.safetensors"))
	if got := w.job(ann, "p3").Title; got != "my_own_name" {
		t.Errorf("a participant's own workflow is named %q", got)
	}
}

func TestComfyUIFindsAnEmptyListOfNodeTemplates(t *testing.T) {
	w := open(t, options{visited: true})
	const target = "/api/userdata/comfy.templates.json"
	if got := w.get(ann, target).want(t, 200).body; got != "[]" {
		t.Errorf("before any are saved: %s", got)
	}
	w.post(ann, target+"?overwrite=false", `[{"name":"Mine"}]`).want(t, 200)
	if got := w.get(ann, target).want(t, 200).body; got != `[{"name":"Mine"}]` {
		t.Errorf("after saving: %s", got)
	}
}

func TestSignInLinkSaysWhatItOpens(t *testing.T) {
	w := open(t, options{visited: true})
	for user, want := range map[cluster.User]string{boss: ">Open the dashboard<", bob: ">Open my ComfyUI<"} {
		link, _, err := w.sign.NewLink(t.Context(), user, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		shared := w.browser()
		shared.as(t, ann)
		if warns := strings.Contains(shared.open("/login?link="+link).body, "Only one person"); warns != (user == bob) {
			t.Errorf("the link of %s warns of replacing a participant's session: %t", user, warns)
		}
		if page := w.browser().open("/login?link="+link).want(t, 200).body; !strings.Contains(page, want) {
			t.Errorf("the page for %s lacks %s", user, want)
		}
	}
}
