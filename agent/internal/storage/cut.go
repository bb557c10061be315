package storage

import (
	"context"
	"encoding/json"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// maxFilms limits the document that the gateway's film package writes, in bytes.
const maxFilms = 4 << 20

type savedCut struct {
	Clips      []struct{ ID string }
	Soundtrack struct{ ID string }
}

// savedCuts returns the cut of each of a person's films, or else their one cut from an earlier release.
func (a *API) savedCuts(ctx context.Context, u cluster.User) []savedCut {
	var doc files.Doc
	a.Machine.Files(func(t *files.Table) {
		var ok bool
		if doc, ok = t.Doc(u, ".workshop/films.json"); !ok {
			doc, _ = t.Doc(u, ".workshop/cut.json")
		}
	})
	if doc.Ref != "" {
		if f, err := a.Servers.Open(ctx, doc.Ref); err == nil {
			doc.Data, _ = io.ReadAll(io.LimitReader(f, maxFilms)) // A part of it isn't valid JSON.
			_ = f.Close()                                         // It was only read.
		}
	}
	var saved struct {
		savedCut
		Films [100]struct{ Cut savedCut } // An array bounds what is decoded.
	}
	_ = json.Unmarshal(doc.Data, &saved) // Its owner can overwrite it with anything.
	cuts := []savedCut{saved.savedCut}
	for _, f := range saved.Films {
		cuts = append(cuts, f.Cut)
	}
	return cuts
}

// inCut returns a test for the files in a person's saved cuts. Unreadable cuts have none.
func (a *API) inCut(ctx context.Context, u cluster.User) func(*files.File) bool {
	ids := map[string]bool{}
	for _, saved := range a.savedCuts(ctx, u) {
		ids[saved.Soundtrack.ID] = true
		for _, clip := range saved.Clips {
			ids[clip.ID] = true
		}
	}
	return func(f *files.File) bool {
		if f.Place.Area == files.Input {
			return ids["u"+takes.FileID(f)]
		}
		return ids[takes.FileID(f)]
	}
}
