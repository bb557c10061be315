package agent_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
)

// The dashboard no longer uses these routes, but scripts written for an earlier release do.
func TestReleasedUserRoutesStillWork(t *testing.T) {
	r := start(t, dev(t, t.TempDir()))
	r.ready()
	post := func(path, body string, want int) (user status.NewUser) {
		t.Helper()
		got, answer, _ := r.ask(http.MethodPost, r.site+path, "token", body)
		if got != want {
			t.Fatalf("POST %s %s: got %d %s, want %d", path, body, got, answer, want)
		}
		if err := json.Unmarshal(answer, &user); err != nil {
			t.Fatal(err)
		}
		return user
	}
	signIn := func(credentials string) bool {
		got, _, _ := r.ask(http.MethodGet, r.door+"/queue", credentials, "")
		return got == http.StatusOK
	}

	kim := post("/api/users", `{"name":"kim"}`, http.StatusOK)
	if kim.Name != "kim" || !signIn("kim:"+kim.Password) {
		t.Errorf("%s cannot sign in with the generated password", kim.Name)
	}
	if lee := post("/api/users", `{"name":"lee","password":"chosen"}`, http.StatusOK); lee.Password != "" || !signIn("lee:chosen") {
		t.Error("a chosen password must work and must not be returned")
	}
	post("/api/users", `{"name":"lee","password":"other"}`, http.StatusConflict)
	post("/api/users", `{"name":"../lee"}`, http.StatusBadRequest)

	post("/api/users/lee/disable", `{}`, http.StatusOK)
	if signIn("lee:chosen") {
		t.Error("a blocked user can sign in")
	}
	post("/api/users/lee/disable", `{"undo":true}`, http.StatusOK)
	if !signIn("lee:chosen") {
		t.Error("an unblocked user cannot sign in")
	}
	post("/api/users/nobody/disable", `{}`, http.StatusNotFound)
}

// Earlier releases allowed usernames that are now the first segment of a node pack's routes.
func TestPersonNamedAfterAPackKeepsTheirPrefix(t *testing.T) {
	cfg := dev(t, t.TempDir())
	cfg.Participants["vhs"] = "tape"
	r := start(t, cfg)
	r.ready()
	for who, path := range map[string]string{"vhs:tape": "/vhs/queue", "user001:secret": "/vhs/getpath?path=input/"} {
		if got, answer, _ := r.ask(http.MethodGet, r.door+path, who, ""); got != http.StatusOK {
			t.Errorf("GET %s: got %d %s, want 200", path, got, answer)
		}
	}
}
