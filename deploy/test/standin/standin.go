// Package standin lets sketch take the place of a ComfyUI that the agent starts, for tests of what
// surrounds it.
package standin

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/ahelme/comfyume/roles/sketch"
)

// Parser is a comfy/cli_args.py for the stand-in, from which the agent learns what it accepts.
const Parser = `import argparse
parser = argparse.ArgumentParser()
parser.add_argument("--cache-ram", nargs="*", type=float)
parser.add_argument("--disable-dynamic-vram", action="store_true")
`

// Options change how the stand-in behaves.
type Options struct {
	Args   []string // ComfyUI's command line
	NoHook bool     // behave like a ComfyUI without the workspace hook
	Broken bool     // refuse every job except the self-check
	// BrokenBy limits Broken to the jobs that contain this text.
	BrokenBy []byte
	// OnPrompt is called with the body of each prompt, unless it is nil.
	OnPrompt func(body []byte)
}

// Serve answers at addr until it fails. jobDir is the folder that holds input and output.
func Serve(addr, jobDir string, o Options) error {
	s, err := sketch.New(sketch.Config{Dir: jobDir, Workspaces: !o.NoHook, Args: o.Args})
	if err != nil {
		return err
	}
	target, err := url.Parse(s.URL())
	if err != nil {
		return err
	}
	proxy, mux := httputil.NewSingleHostReverseProxy(target), http.NewServeMux()
	mux.Handle("/", proxy)
	mux.Handle("POST /api/prompt", o.inspectPrompts(proxy))
	failed := make(chan error, 2)
	go func() { failed <- s.Run(context.Background()) }()
	go func() { failed <- http.ListenAndServe(addr, mux) }()
	return <-failed
}

func (o Options) inspectPrompts(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if o.OnPrompt != nil {
			o.OnPrompt(body)
		}
		if o.Broken && bytes.Contains(body, o.BrokenBy) && !bytes.Contains(body, []byte("ComfyumeSelfCheck")) {
			http.Error(w, `{"error":{"type":"invalid_prompt","message":"this release is broken"},"node_errors":{}}`, http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, r)
	}
}
