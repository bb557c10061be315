package agent_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// The node reads its list of applied accounts before it enters them. Here that file is a named
// pipe, so start-up cannot finish until the test has sent its requests.
func TestRequestsDuringStartupWaitForTheAccounts(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, accounts.AppliedFile)
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	r := start(t, dev(t, dir))
	resume := sync.OnceFunc(func() {
		if err := os.WriteFile(pipe, []byte("{}"), 0o600); err != nil {
			t.Error(err)
		}
	})
	defer resume()

	var sent, answered sync.WaitGroup
	for _, c := range []struct{ method, url, body, want string }{
		{"POST", r.site + "/api/users/user001/link", "", "/login?link="},
		{"POST", r.site + "/api/users/user002/signout", "", "{}"},
		{"POST", r.site + "/api/import/v1", "{}", "user002"},
		{"GET", r.site + "/api/users", "", "user002"},
		{"GET", r.door + "/api/queue", "", "queue_running"},
		{"GET", r.door + "/user001/api/queue", "", "queue_running"},
	} {
		sent.Add(1)
		wrote := sync.OnceFunc(sent.Done)
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { wrote() }})
		answered.Go(func() {
			defer wrote()
			req, err := http.NewRequestWithContext(ctx, c.method, c.url, strings.NewReader(c.body))
			if err != nil {
				t.Error(err)
				return
			}
			if req.Header.Set("Authorization", "Bearer "+r.token); strings.HasPrefix(c.url, r.door+"/") {
				req.SetBasicAuth("user001", "secret")
			}
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Error(err)
				return
			}
			body, err := io.ReadAll(resp.Body)
			if err != nil || resp.StatusCode != http.StatusOK || !strings.Contains(string(body), c.want) {
				t.Errorf("%s %s: status %d, body %s, error %v", c.method, c.url, resp.StatusCode, body, err)
			}
			if err := resp.Body.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	sent.Wait()

	// Meanwhile the node reports its state and serves its pages.
	for url, want := range map[string]int{r.site + "/healthz": 503, r.site + "/api/status": 200, r.site + "/": 200, r.door + "/login": 200} {
		if got, body, _ := r.ask(http.MethodGet, url, "token", ""); got != want {
			t.Errorf("GET %s during start-up: status %d, want %d: %s", url, got, want, body)
		}
	}
	resume()
	answered.Wait()
}

// People can sign in before a starting workshop has raised its data format, which most edits need. Here an
// upgrade's trial holds the format, and a named pipe holds start-up, until the account has been loaded.
func TestEditDuringStartupWaitsForTheDataFormat(t *testing.T) {
	dir := t.TempDir()
	mark, pipe := filepath.Join(dir, trial.File), filepath.Join(dir, accounts.AppliedFile)
	if err := os.WriteFile(mark, []byte("13"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := start(t, dev(t, dir))
	until(t, "the first start", func() bool { return r.agent.Health().Ready })
	r.stop()
	if err := errors.Join(os.Remove(pipe), syscall.Mkfifo(pipe, 0o600)); err != nil {
		t.Fatal(err)
	}
	r = start(t, dev(t, dir))
	n, _ := r.agent.Storage()
	until(t, "the account", func() (exists bool) {
		n.Core.Machine.People(func(t *people.Table) { _, exists = t.Person("user001") })
		return exists
	})
	var edited sync.WaitGroup
	edited.Go(func() {
		if status, body, _ := r.ask(http.MethodPost, r.door+"/workshop/film", "user001:secret", `{"title":"Rain"}`); status != http.StatusOK {
			t.Errorf("status %d: %s", status, body)
		}
	})
	for range 3 { // An edit that wasn't held would be answered after checking one password.
		if _, err := signin.HashPassword("secret"); err != nil {
			t.Error(err)
		}
	}
	if err := os.Remove(mark); err != nil {
		t.Error(err)
	}
	until(t, "the new data format", func() bool { return n.Core.Machine.Level() == state.Level })
	if err := os.WriteFile(pipe, []byte("{}"), 0o600); err != nil {
		t.Error(err)
	}
	edited.Wait()
}
