package userdata

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// WorkflowBlob returns the blob that holds a large saved workflow, so that it can be streamed. It
// returns "" for a small workflow, which Workflow reads from memory.
func (ud *Store) WorkflowBlob(u cluster.User, path string) (ref cluster.Ref) {
	ud.cfg.Files(func(t *files.Table) {
		if d, ok := t.Doc(u, path); ok && !d.Gone {
			ref = d.Ref
		}
	})
	return ref
}
