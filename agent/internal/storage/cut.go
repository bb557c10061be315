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

// maxSalvaged limits how many salvaged copies of that document are read.
const maxSalvaged = 10

type savedCut struct {
	Clips      []struct{ ID string }
	Soundtrack struct{ ID string }
}

// savedCuts returns the cut of each of a person's films, or else their one cut from an earlier release,
// and the cuts that were salvaged from another copy of the workshop.
func (a *API) savedCuts(ctx context.Context, u cluster.User) (cuts []savedCut) {
	var docs []files.Doc
	a.Machine.Files(func(t *files.Table) {
		doc, ok := t.Doc(u, files.FilmsPath)
		if !ok {
			doc, _ = t.Doc(u, ".workshop/cut.json")
		}
		docs = append(docs, doc)
		for n := 1; n <= maxSalvaged; n++ {
			if doc, ok := t.Doc(u, files.CopyName(files.FilmsPath, files.MarkSalvaged, n)); ok {
				docs = append(docs, doc)
			}
		}
	})
	for _, doc := range docs {
		cuts = append(cuts, a.readCuts(ctx, doc)...)
	}
	return cuts
}

func (a *API) readCuts(ctx context.Context, doc files.Doc) []savedCut {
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

// inCut returns the IDs in a person's saved cuts. Unreadable cuts have none.
func (a *API) inCut(ctx context.Context, u cluster.User) map[string]bool {
	ids := map[string]bool{}
	for _, saved := range a.savedCuts(ctx, u) {
		ids[saved.Soundtrack.ID] = true
		for _, clip := range saved.Clips {
			ids[clip.ID] = true
		}
	}
	return ids
}

// cutID returns the ID by which a cut names a file.
func cutID(f *files.File) string {
	if f.Place.Area == files.Input {
		return "u" + takes.FileID(f)
	}
	return takes.FileID(f)
}
