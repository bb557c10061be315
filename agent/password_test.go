package agent_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
)

func TestInstructorChangesAndRecoversThePassword(t *testing.T) {
	const change, changed = `{"current":"hush","password":"a longer password"}`, "admin:a longer password"
	cfg := dev(t, t.TempDir())
	r := startAtLevel(t, cfg)
	replaced := func(old, next string) {
		t.Helper()
		for who, want := range map[string]int{old: http.StatusUnauthorized, next: http.StatusOK} {
			if got, _, _ := r.ask(http.MethodGet, r.door+"/admin/api/status", who, ""); got != want {
				t.Fatalf("%s: got %d, want %d", who, got, want)
			}
		}
	}
	r.postAdmin(user1, "password", change, http.StatusForbidden)
	for _, bad := range []string{`{"current":"wrong","password":"a longer password"}`, `{"current":"hush","password":"short"}`, `{"current":"hush","password":"            "}`, `{"current":"hush"}`} {
		r.postAdmin(instructor, "password", bad, http.StatusBadRequest)
	}
	if got, _, _ := r.ask(http.MethodPost, r.door+"/admin/api/users/admin/password", instructor, "{}"); got == http.StatusOK {
		t.Fatal("the gateway resets the password without the current one")
	}
	r.postAdmin(instructor, "password", change, http.StatusOK)
	replaced(instructor, changed)
	r.stop()
	r = startAtLevel(t, cfg)
	replaced(instructor, changed)

	_, body, _ := r.ask(http.MethodPost, r.site+"/api/users/Admin/password", "token", "{}")
	var made status.NewUser
	if err := json.Unmarshal(body, &made); err != nil {
		t.Fatal(err)
	}
	replaced(changed, "admin:"+made.Password)
}
