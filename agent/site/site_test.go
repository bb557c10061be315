package site

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/sitename"
)

func newSite(t *testing.T, dir string) *Site {
	t.Helper()
	s, err := New(&config.Config{StateDir: dir, SiteListen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}, sitename.Names{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Ln.Close() }) // It serves no requests.
	return s
}

func open(s *Site) *Site {
	s.Open(Asked(func(_ context.Context, in struct{ Name string }) (string, error) { return in.Name, nil }), nil)
	return s
}

// send makes a request from another machine, checks the status and returns the body.
func send(t *testing.T, s *Site, line, token, body string, wantStatus int) string {
	t.Helper()
	method, target, _ := strings.Cut(line, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+token)
	if s.Serve(w, r); w.Code != wantStatus {
		t.Errorf("%s: status %d, want %d: %s", line, w.Code, wantStatus, w.Body)
	}
	return w.Body.String()
}

func TestTokenSurvivesARestartButTabsDoNot(t *testing.T) {
	dir := t.TempDir()
	before, after := newSite(t, dir), open(newSite(t, dir))
	for token, want := range map[string]int{before.Token: 200, before.Tabs.Enter(): 401, "": 401} {
		send(t, after, "GET /api/status", token, "", want)
		send(t, after, "GET /metrics", token, "", want)
	}
	if info, err := os.Stat(filepath.Join(dir, TokenFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the token file: %v, %v", info, err)
	}
}

func TestLinkSignsInOneTab(t *testing.T) {
	s := open(newSite(t, t.TempDir()))
	link := s.Tabs.Link()
	send(t, s, "GET /api/status", link, "", 401)
	var tab struct{ Proof string }
	if err := json.Unmarshal([]byte(send(t, s, "POST /api/tab", link, "", 200)), &tab); err != nil {
		t.Fatal(err)
	}
	send(t, s, "POST /api/tab", link, "", 401)
	send(t, s, "POST /api/tab", tab.Proof, "", 401)
	send(t, s, "GET /api/status", tab.Proof, "", 200)
	send(t, s, "DELETE /api/tab", tab.Proof, "", 200)
	send(t, s, "GET /api/status", tab.Proof, "", 401)
}

func TestExpiredLinksAndTabsAreRefused(t *testing.T) {
	s := open(newSite(t, t.TempDir()))
	send(t, s, "POST /api/tab", s.Tabs.give(s.Tabs.once, -time.Second), "", 401)
	send(t, s, "GET /api/status", s.Tabs.give(s.Tabs.in, -time.Second), "", 401)
}

// Whoever opens the link first adds the machine to their own tailnet.
func TestTailnetLinkIsShownOnlyToTheOperator(t *testing.T) {
	const link = "https://login.test/a/123"
	s := newSite(t, t.TempDir())
	s.AskToLogIn(link)
	for _, line := range []string{"GET /healthz", "GET /"} {
		for token, want := range map[string]bool{s.Token: true, "": false} {
			if body := send(t, s, line, token, "", 503); strings.Contains(body, link) != want {
				t.Errorf("%s, with the token=%t: %s", line, want, body)
			}
		}
	}
	if body := send(t, s, "GET /healthz", s.Token, "", 503); !strings.Contains(body, `"waiting":"sign-in"`) {
		t.Errorf("the health report does not say that it is waiting for a sign-in: %s", body)
	}
	s.Joined()
	if ready, words := s.InWords(); ready || strings.Contains(words, link) {
		t.Errorf("after joining: ready=%t, %s", ready, words)
	}
}

func TestRequestBodiesAreChecked(t *testing.T) {
	s := open(newSite(t, t.TempDir()))
	for _, body := range []string{``, `{"nmae":"a"}`, `{"name":1}`, `{"name":"` + strings.Repeat("a", maxRequest) + `"}`} {
		send(t, s, "POST /api/user", s.Token, body, 400)
	}
	if got := send(t, s, "POST /api/user", s.Token, "\ufeff"+`{"name":"Zoë"}`, 200); got != "\"Zoë\"\n" {
		t.Errorf("unexpected output: %s", got)
	}
}

func TestCommandsFindOnlyRegisteredAgentsThatListen(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	dir := t.TempDir()
	s := newSite(t, dir)
	unregister, err := Register(dir)
	if err != nil || slices.Contains(Running(), dir) {
		t.Fatalf("without an address: %v, %v", Running(), err)
	}
	if err := os.WriteFile(filepath.Join(dir, AddressFile), []byte(s.Ln.Addr().String()), 0o600); err != nil || !slices.Contains(Running(), dir) {
		t.Errorf("while listening: %v, %v", Running(), err)
	}
	if err := unregister(); err != nil || slices.Contains(Running(), dir) {
		t.Errorf("after unregistering: %v, %v", Running(), err)
	}
}
