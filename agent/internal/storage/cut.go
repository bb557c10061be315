package storage

import (
	"context"
	"encoding/json"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// The gateway's cut package writes this document.
const cutPath, maxCut = ".workshop/cut.json", 256 << 10

// inCut returns a test for the files in a person's saved cut. An unreadable cut has none.
func (a *API) inCut(ctx context.Context, u cluster.User) func(*files.File) bool {
	var doc files.Doc
	a.Machine.Files(func(t *files.Table) { doc, _ = t.Doc(u, cutPath) })
	if doc.Ref != "" && a.Open != nil {
		if f, err := a.Open(ctx, doc.Ref); err == nil {
			doc.Data, _ = io.ReadAll(io.LimitReader(f, maxCut)) // A part of it isn't valid JSON.
			_ = f.Close()                                       // It was only read.
		}
	}
	var cut struct {
		Clips      []struct{ ID string }
		Soundtrack struct{ ID string }
	}
	_ = json.Unmarshal(doc.Data, &cut) // Its owner can overwrite it with anything.
	ids := map[string]bool{cut.Soundtrack.ID: true}
	for _, clip := range cut.Clips {
		ids[clip.ID] = true
	}
	return func(f *files.File) bool {
		if f.Place.Area == files.Input {
			return ids["u"+takes.FileID(f)]
		}
		return ids[takes.FileID(f)]
	}
}
