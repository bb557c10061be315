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
	var own struct{ Token string }
	_, pass, _ := r.ask(http.MethodPost, r.site+"/api/users/instructor/token", "token", "{}")
	if err := json.Unmarshal(pass, &own); err != nil {
		t.Fatal(err)
	}
	myComfyUIAnswers := func(want int) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.door+"/queue", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+own.Token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if err := resp.Body.Close(); err != nil || resp.StatusCode != want {
			t.Fatalf("My ComfyUI's token: got %d (%v), want %d", resp.StatusCode, err, want)
		}
	}
	myComfyUIAnswers(http.StatusOK)
	r.postAdmin(instructor, "password", change, http.StatusOK)
	myComfyUIAnswers(http.StatusUnauthorized)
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
