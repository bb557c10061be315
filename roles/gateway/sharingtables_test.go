package gateway

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// releasedTables has only the methods of the released interface.
type releasedTables struct {
	Tables
	files *files.Table
}

func (r releasedTables) Files(read func(*files.Table)) { read(r.files) }

func TestTablesWithoutSharingHaveNoShares(t *testing.T) {
	tables := releasedTables{files: &files.Table{}}
	called := false
	sharingTables(tables).Sharing(func(shares *sharing.Table, stored *files.Table) {
		called = true
		if got := shares.Shares(sharing.Person{}); len(got) != 0 {
			t.Errorf("shares = %v, want none", got)
		}
		if stored != tables.files {
			t.Error("the reader did not get the implementation's own files")
		}
	})
	if !called {
		t.Error("the reader was not called")
	}
}
