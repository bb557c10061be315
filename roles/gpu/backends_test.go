package gpu_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

// backend names one of the worker's two ways of keeping users' files apart.
type backend string

const (
	attachedBackend  backend = "attached"
	workspaceBackend backend = "workspaces"
)

// onBothBackends runs a test once for each back end, in parallel.
func onBothBackends(t *testing.T, test func(*testing.T, backend)) {
	onEachBackend(t, func(t *testing.T, be backend) {
		t.Parallel()
		test(t, be)
	})
}

// onEachBackend runs them one after the other, as virtual time requires: see emptyPools.
func onEachBackend(t *testing.T, test func(*testing.T, backend)) {
	for _, be := range []backend{attachedBackend, workspaceBackend} {
		t.Run(string(be), func(t *testing.T) { test(t, be) })
	}
}

// choose returns the value that a test expects of this back end.
func choose[T any](be backend, attached, workspaces T) T {
	if be == attachedBackend {
		return attached
	}
	return workspaces
}

// endpoint is how a worker reaches a test's ComfyUI.
type endpoint struct {
	t    *testing.T
	url  string
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
	host *workspace.Host // nil for the attached back end
}

// bench starts a worker for this ComfyUI.
func (e *endpoint) bench(edit func(*gpu.Config)) *bench {
	e.t.Helper()
	return newBench(e.t, e.url, func(c *gpu.Config) {
		c.Dial, c.Workspaces = e.dial, e.host
		if edit != nil {
			edit(c)
		}
	})
}

// use gives the endpoint what a back end needs.
func (e *endpoint) use(be backend) {
	e.t.Helper()
	if be == attachedBackend {
		return
	}
	comfyUI, err := client.New(client.Config{BaseURL: e.url, Dial: e.dial})
	if err != nil {
		e.t.Fatal(err)
	}
	dir := e.t.TempDir()
	e.host = workspace.New(workspace.Config{Work: filepath.Join(dir, "0"), Machine: dir, Client: comfyUI, Logger: slog.New(slog.DiscardHandler)})
	e.resetWorkspaces()
}

// resetWorkspaces does what a supervisor does before each start of ComfyUI.
func (e *endpoint) resetWorkspaces() {
	if e.host == nil {
		return
	}
	if err := e.host.Reset(workspace.Launch{Dir: filepath.Join(e.host.Live(), "none"), UID: os.Geteuid(), GID: os.Getegid()}); err != nil {
		e.t.Error(err)
		return
	}
	e.host.Started(e)
}

func (*endpoint) Children() []int                          { return nil }
func (*endpoint) EndChildren(context.Context, []int) error { return nil }

// hookRoutes adds the workspace hook to a scripted ComfyUI.
func (s *scripted) hookRoutes(mux *http.ServeMux) {
	type request struct {
		ID        string `json:"id"`
		SelfCheck bool   `json:"self_check"`
	}
	handle := func(route string, respond func(request) string) {
		mux.HandleFunc("POST /api/comfyume/"+route, func(w http.ResponseWriter, r *http.Request) {
			var asked request
			if err := json.NewDecoder(r.Body).Decode(&asked); err != nil || s.host == nil {
				s.t.Errorf("unexpected request to %s (%v)", r.URL, err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if strings.Contains(s.queue, "[[") && !s.saidOver {
				http.Error(w, "A job is running.", http.StatusConflict)
				return
			}
			_, _ = fmt.Fprint(w, respond(asked)) // The worker may have gone.
		})
	}
	handle("begin", func(asked request) string {
		s.selfCheck = asked.SelfCheck
		return "{}"
	})
	handle("end", func(asked request) string {
		defer clear(s.history)
		if entry, ok := s.history[asked.ID]; ok {
			return `{"prompts":1,"history":` + entry + `}`
		}
		return `{"prompts":1}`
	})
}

func (s *scripted) greetSelfCheck(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if s.checkSocket, err = new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
		_ = s.checkSocket.WriteMessage(websocket.TextMessage, []byte(`{"type":"status","data":{}}`)) // The worker may have gone.
	}
}

// passSelfCheck does what the self-check's nodes do.
func (s *scripted) passSelfCheck(request []byte) {
	var prompt struct {
		ID string `json:"prompt_id"`
	}
	s.mu.Lock()
	if socket := s.checkSocket; socket != nil && json.Unmarshal(request, &prompt) == nil {
		s.checkSocket = nil
		go func() {
			_ = socket.WriteMessage(websocket.TextMessage, []byte(strings.ReplaceAll(sayOver, "ID", prompt.ID))) // The worker may have gone.
			_, _, _ = socket.ReadMessage()                                                                       // It returns when the worker closes the socket.
			_ = socket.Close()
		}()
	}
	s.mu.Unlock()
	const name = "comfyume-self-check.txt"
	text, err := os.ReadFile(filepath.Join(s.host.JobDir(), name))
	if err := errors.Join(err, os.WriteFile(filepath.Join(s.host.JobDir(), "output", name), text, 0o600)); err != nil {
		s.t.Error(err)
	}
}

// inWorkspace removes the attached back end's folder from a message. If the message names the
// image that scripts report, it saves that in the workspace.
func (s *scripted) inWorkspace(text string) string {
	const image = "a_00007_.png"
	name := filepath.Join(s.host.JobDir(), "output", image)
	if _, err := os.Stat(name); err != nil && strings.Contains(text, image) {
		if err := os.WriteFile(name, []byte("picture"), 0o600); err != nil {
			s.t.Logf("the job's workspace has gone: %v", err)
		}
	}
	return strings.NewReplacer("gw-files/ID/out/", "", "gw-files/ID/out", "").Replace(text)
}
