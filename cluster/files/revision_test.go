package files_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

func TestPutDocChecksRevision(t *testing.T) {
	table := files.New()
	put := func(path, data, revision string) cluster.Code {
		apply, _, err := table.Plan(&files.PutDoc{User: "ann", Path: path, Data: []byte(data), IfRevision: revision}, 1)
		if err == nil {
			apply()
		}
		return cluster.CodeOf(err)
	}
	put("a", "first", "")
	read, _ := table.Doc("ann", "a")
	if code := put("a", "second", read.Revision()); code != "" {
		t.Fatalf("a write with the current revision: %s", code)
	}
	for _, path := range []string{"a", "missing"} {
		if code := put(path, "third", read.Revision()); code != cluster.Conflict {
			t.Errorf("a stale write of %q: %q", path, code)
		}
	}
	if d, _ := table.Doc("ann", "a"); string(d.Data) != "second" {
		t.Errorf("the document holds %q", d.Data)
	}
}
