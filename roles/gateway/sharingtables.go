package gateway

import (
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/shared"
)

// sharingTables adds shared takes to the tables. The Sharing method is optional, so that
// implementations of the released Tables interface still compile. They have no shared takes.
func sharingTables(tables Tables) shared.Tables {
	if all, ok := tables.(shared.Tables); ok {
		return all
	}
	return withoutSharing{tables}
}

type withoutSharing struct{ Tables }

// Sharing lets read see an empty table of shared takes.
func (w withoutSharing) Sharing(read func(*sharing.Table, *files.Table)) {
	w.Files(func(t *files.Table) { read(&sharing.Table{}, t) })
}
