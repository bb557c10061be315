// Package standin lets sketch take the place of a ComfyUI that the agent starts, for tests of what
// surrounds it. It answers the workspace hook's routes and isolates nothing: the real hook is
// tested with a real ComfyUI.
package standin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/sketch"
)

// Options change how the stand-in behaves.
type Options struct {
	Args   []string // ComfyUI's command line
	Broken bool     // refuse every job except the self-check
	// BrokenBy limits Broken to the jobs that contain this text.
	BrokenBy []byte
}

// Serve answers at addr until it fails. jobDir is the folder that holds input and output.
func Serve(addr, jobDir string, o Options) error {
	s, err := sketch.New(sketch.Config{Dir: jobDir, Addr: "127.0.0.1:0", Args: o.Args})
	if err != nil {
		return err
	}
	handler, err := Handler(s.URL(), jobDir, o)
	if err != nil {
		return err
	}
	failed := make(chan error, 2)
	go func() { failed <- s.Run(context.Background()) }()
	go func() { failed <- http.ListenAndServe(addr, handler) }()
	return <-failed
}

// Handler adds the hook's routes to the sketch at sketchURL.
func Handler(sketchURL, jobDir string, o Options) (http.Handler, error) {
	target, err := url.Parse(sketchURL)
	if err != nil {
		return nil, err
	}
	comfyUI, err := client.New(client.Config{BaseURL: sketchURL})
	if err != nil {
		return nil, err
	}
	s := &standIn{Options: o, jobDir: jobDir, comfyUI: comfyUI, proxy: httputil.NewSingleHostReverseProxy(target)}
	mux := http.NewServeMux()
	mux.Handle("/", s.proxy)
	mux.HandleFunc("POST /prompt", s.prompt)
	mux.HandleFunc("POST /comfyume/begin", func(w http.ResponseWriter, r *http.Request) {
		answer(w, struct{}{}, comfyUI.Free(r.Context())) // Sketch's cache has no keys for users.
	})
	mux.HandleFunc("POST /comfyume/end", s.end)
	return mux, nil
}

type standIn struct {
	Options
	jobDir  string
	comfyUI *client.Client
	proxy   http.Handler
}

func answer(w http.ResponseWriter, value any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(value) // The caller may have gone.
}

func (s *standIn) prompt(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil:
		answer(w, nil, err)
	case bytes.Contains(body, []byte("ComfyumeSelfCheckSaver")):
		const name = "comfyume-self-check.txt"
		text, err := os.ReadFile(filepath.Join(s.jobDir, name))
		answer(w, map[string]any{"prompt_id": "self-check", "number": 0}, errors.Join(err, os.WriteFile(filepath.Join(s.jobDir, "output", name), text, 0o600)))
	case s.Broken && bytes.Contains(body, s.BrokenBy):
		http.Error(w, `{"error":{"type":"invalid_prompt","message":"this release is broken"},"node_errors":{}}`, http.StatusBadRequest)
	default:
		r.Body = io.NopCloser(bytes.NewReader(body))
		s.proxy.ServeHTTP(w, r)
	}
}

func (s *standIn) end(w http.ResponseWriter, r *http.Request) {
	var asked struct{ ID string }
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		answer(w, nil, err)
		return
	}
	queue, err := s.comfyUI.Queue(r.Context())
	if err != nil || asked.ID == "" {
		answer(w, struct{}{}, err)
		return
	}
	if queue.IsRunning(asked.ID) || queue.IsPending(asked.ID) {
		http.Error(w, "A job is running.", http.StatusConflict)
		return
	}
	var history map[string]json.RawMessage
	raw, err := s.comfyUI.GetJSON(r.Context(), "/history/"+url.PathEscape(asked.ID))
	if err == nil {
		err = errors.Join(json.Unmarshal(raw, &history), s.comfyUI.DeleteHistory(r.Context(), asked.ID))
	}
	answer(w, map[string]any{"prompts": 1, "history": history[asked.ID]}, err)
}
