package agent_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestAssistantRunsTheClassAndNothingElse(t *testing.T) {
	r := start(t, dev(t, t.TempDir()))
	r.ready()
	post := func(who, route, body string, want int) []byte {
		t.Helper()
		got, answer, _ := r.ask(http.MethodPost, r.door+"/admin/api/"+route, who, body)
		if got != want {
			t.Fatalf("POST %s %s: got %d %s, want %d", route, body, got, answer, want)
		}
		return answer
	}
	var added roster.Cards
	if err := json.Unmarshal(post(instructor, "assistants", `{"title":"Sam Rivera"}`, 200), &added); err != nil {
		t.Fatal(err)
	}
	sam := "sam:" + added.Cards[0].Password
	post(instructor, "assistants", `{"title":"Ida","name":"Instructor"}`, 400)
	if answer := post(instructor, "people", `{"people":[{"name":"Sam"}]}`, 200); !strings.Contains(string(answer), "already exists") {
		t.Errorf("a participant with the assistant's username: %s", answer)
	}

	post(sam, "do", `{"verb":"say","text":"Lunch"}`, 200)
	if answer := post(sam, "do", `{"verb":"say","text":"`+strings.Repeat("я", 260)+`"}`, 400); !strings.Contains(string(answer), "Shorten it by 10 characters") {
		t.Errorf("a message of 520 bytes: %s", answer)
	}
	post(sam, "form", `{"form":"job-limit","fields":{"jobs":"2"}}`, 200)
	post(sam, "do", `{"verb":"pause","scope":"user/user001"}`, 200)
	post(sam, "do", `{"verb":"undrain","verb":"resume","user":"user001"} {"verb":"forget"}`, 200)
	post(sam, "do", `{"verb":"pause","username":"user001"}`, 400)
	// Whatever the table says, assistants can't spend, delete or gain rights.
	for _, request := range []string{
		`do {"verb":"new"}`, `form {"form":"new"}`, `plan {"verb":"renting/rent"}`, "invite {}", `form {"form":"budget"}`, `form {"form":"rent"}`,
		`do {"verb":"undrain"}`, `do {"verb":"dailies"}`, `do {"verb":"resume","scope":"worker/mello/0"}`, `do {"verb":"say","VERB":"undrain"}`,
		`remove {"user":"user001","files":true}`, "models {}", "settings {}", "course/end {}", "takeover {}", "takeover/hand-back {}", `shares/comments/remove {"share":"1","comment":"2"}`,
		"link {}", "token {}", "node/invite {}", "assistants/reset {}", "password {}", `do {"verb":"allow-pack"}`, `do {"verb":"looks","mode":"told"}`,
		`cards {"users":["admin"]}`, `cards {"users":["user001"],"keep":true}`,
	} {
		route, body, _ := strings.Cut(request, " ")
		if answer := post(sam, route, body, 403); !strings.Contains(string(answer), "Ask the instructor.") {
			t.Errorf("%s: %s", request, answer)
		}
	}
	if got, _, _ := r.ask(http.MethodGet, r.site+"/api/users", sam, ""); got != 401 {
		t.Errorf("the node site answers an assistant with %d", got)
	}
	const name = "Sam Rivera (assistant)"
	var v status.View
	r.get(r.door+"/admin/api/status", sam, &v)
	if len(v.People) != 2 || !slices.ContainsFunc(v.Audit, func(a status.Act) bool { return a.Actor == name }) {
		t.Errorf("people: %+v; activity log: %+v", v.People, v.Audit)
	}
	if _, body, _ := r.ask(http.MethodGet, r.door+"/workshop/class", user1, ""); !strings.Contains(string(body), name) {
		t.Errorf("the message doesn't name its sender: %s", body)
	}

	post(instructor, "assistants/remove", `{"name":"sam"}`, 200)
	post(sam, "do", `{"verb":"pause"}`, 401)
}
