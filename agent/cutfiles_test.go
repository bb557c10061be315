package agent_test

import (
	"bytes"
	"image"
	"image/png"
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/storage"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

func TestFileListsSayWhichFilesAreInACut(t *testing.T) {
	const who = "user001:secret"
	p := openBackupsPage(t, dev(t, t.TempDir()))
	var still bytes.Buffer
	p.must(png.Encode(&still, image.NewGray(image.Rect(0, 0, 16, 16))))
	p.upload("still.png", still.Bytes())
	p.upload("unused.txt", []byte("x"))
	var cut struct{ Sources []struct{ ID string } }
	p.get(p.door+"/workshop/cut", who, &cut)
	if status, body, _ := p.ask(http.MethodPost, p.door+"/workshop/cut/add", who, `{"ids":["`+cut.Sources[0].ID+`"]}`); status != http.StatusOK {
		t.Fatalf("adding it to the cut: %d %s", status, body)
	}
	check := func() {
		t.Helper()
		var report storage.Report
		p.get(p.site+"/api/storage", "token", &report)
		if largest := report.People[0].Largest; !largest[0].InCut || largest[1].InCut {
			t.Errorf("the largest files are %+v", largest)
		}
		if _, page, _ := p.ask(http.MethodGet, p.door+"/workshop/files", who, ""); strings.Count(string(page), "in your cut") != 1 {
			t.Errorf("My files is %s", page)
		}
		var used struct{ IDs []string }
		if p.get(p.door+"/workshop/cut?ids=1", who, &used); len(used.IDs) != 1 || used.IDs[0] != cut.Sources[0].ID {
			t.Errorf("the cut's IDs are %q", used.IDs)
		}
	}
	check()

	// Someone with many workflows has their cut stored as a blob.
	n, _ := p.agent.Storage()
	var doc files.Doc
	n.Core.Machine.Files(func(table *files.Table) { doc, _ = table.Doc("user001", ".workshop/films.json") })
	ref, size, err := n.Blobs.Put(t.Context(), bytes.NewReader(doc.Data), -1)
	p.must(err)
	p.must(cluster.Commit(t.Context(), n.Core.Propose, &files.PutDoc{User: "user001", Path: doc.Path, Ref: ref, Size: size}))
	check()

	// Recovery saves the other copy's films beside the current ones.
	salvaged := files.CopyName(doc.Path, files.MarkSalvaged, 2)
	p.must(cluster.Commit(t.Context(), n.Core.Propose, &files.PutDoc{User: "user001", Path: salvaged, Ref: ref, Size: size}))
	p.must(cluster.Commit(t.Context(), n.Core.Propose, &files.PutDoc{User: "user001", Path: doc.Path, Data: []byte("{}"), Size: 2}))
	check()
}
