package site

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// maxRequest bounds the small JSON bodies, in bytes.
const maxRequest = 64 << 10

// Decode reads a small JSON body, and refuses fields that nobody knows.
func Decode(w http.ResponseWriter, r *http.Request, into any) error {
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "invalid request: it is incomplete or larger than %d KB", maxRequest>>10)
	}
	return Unmarshal(raw, into)
}

// Unmarshal is Decode for a body that has already been read.
func Unmarshal(raw []byte, into any) error {
	raw = written.UTF8(raw)
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return cluster.Errorf(cluster.Invalid, "invalid request: %s", cluster.MessageOf(written.JSONError(raw, err)))
	}
	return nil
}

// Answer writes a JSON answer that nobody keeps.
func Answer(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // a reader that went away is not our failure
}

// Refuse answers with an error in one sentence, and the status of its code.
func Refuse(w http.ResponseWriter, err error) {
	code := cluster.CodeOf(err)
	if code.Status() == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "30")
	}
	Answer(w, code.Status(), cluster.Error{Code: code, Message: life.Sentence(err), Missing: cluster.MissingOf(err)})
}

// ActorHeader is how the command line names the person at the keyboard. Who
// has the token may say so.
const ActorHeader = "X-Comfyume-Actor"

// Actor is who asks, for the audit: "local/NAME".
func Actor(r *http.Request) string {
	name := r.Header.Get(ActorHeader)
	if !cluster.User(name).Valid() {
		name = "dashboard"
	}
	return "local/" + name
}

// Asked answers a request's JSON with that of a function's result, or with its refusal. A GET asks with the
// zero value.
func Asked[In, Out any](do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if r.Method == http.MethodPost {
			if err := Decode(w, r, &in); err != nil {
				Refuse(w, err)
				return
			}
		}
		out, err := do(r.Context(), in)
		if err != nil {
			Refuse(w, err)
			return
		}
		Answer(w, http.StatusOK, out)
	}
}
