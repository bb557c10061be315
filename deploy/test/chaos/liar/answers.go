package liar

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Lie is one way to answer whatever is asked.
type Lie struct {
	What  string
	Serve http.HandlerFunc
}

// Lies are all answers that it gives to every verb that others call on it.
func (l *Liar) Lies(others ...cluster.NodeID) (out []Lie) {
	add := func(what string, serve http.HandlerFunc) { out = append(out, Lie{what, serve}) }
	codes := []cluster.Code{
		cluster.Invalid, cluster.Unauthorized, cluster.Forbidden, cluster.NotFound, cluster.Conflict, cluster.TooLarge, cluster.Quota, cluster.Stale, cluster.Unavailable, cluster.NoSpace, cluster.NoLeader, cluster.Internal, "made up", "",
	}
	for _, c := range codes {
		add("code "+string(c), func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(headerCluster, r.Header.Get(headerCluster))
			w.Header().Set(headerGeneration, "99-z")
			w.Header().Set(headerLeader, string(l.Net.Self().ID))
			w.WriteHeader(max(c.Status(), http.StatusBadRequest))
			_, _ = w.Write(raw(&cluster.Error{Code: c, Message: text}))
		})
	}
	for _, id := range others {
		for _, verb := range []string{"leave", "propose", "transfer", "join"} {
			add(fmt.Sprintf("go to %s and %s", id, verb), func(w http.ResponseWriter, r *http.Request) {
				http.Redirect(w, r, "http://"+string(id)+"/peer/"+verb, http.StatusTemporaryRedirect)
			})
		}
	}
	for what, body := range rubbish() {
		add("yes, and "+what, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) })
	}
	add("yes, to everything", func(w http.ResponseWriter, _ *http.Request) {
		all := map[int]any{}
		for i := range 10 {
			all[i] = text
		}
		_, _ = w.Write(raw(all))
	})
	add("a list of texts", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(raw(map[int]any{1: "x/0", 2: []map[int]any{{1: 1 << 62, 2: text}, {2: string(bytes.Repeat([]byte(text), 10_000))}}}))
	})
	add("nothing, for long", func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-time.After(time.Minute):
		}
	})
	add("a byte now and then", func(w http.ResponseWriter, r *http.Request) {
		for range 60 {
			if _, err := w.Write([]byte{0x9f}); err != nil || http.NewResponseController(w).Flush() != nil {
				return
			}
			select {
			case <-r.Context().Done():
				return
			case <-time.After(time.Second):
			}
		}
	})
	add("without an end", func(w http.ResponseWriter, _ *http.Request) {
		for block := make([]byte, 1<<20); ; {
			if _, err := w.Write(block); err != nil {
				return
			}
		}
	})
	add("long headers", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(headerLeader, string(bytes.Repeat([]byte("x"), 1<<20)))
	})
	return out
}

// Serve answers all that is asked of it with lie, until ctx ends.
func (l *Liar) Serve(ctx context.Context, lie Lie) error {
	ln, err := l.Net.Listen(cluster.PortSite)
	if err != nil {
		return err
	}
	srv := &http.Server{Handler: lie.Serve, ReadHeaderTimeout: time.Minute}
	stop := context.AfterFunc(ctx, func() { _ = srv.Close() })
	defer stop()
	_ = srv.Serve(ln) // it ends with ctx
	return nil
}
