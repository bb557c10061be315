package userdata

import (
	"bytes"
	"fmt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// maxCopies ends the search for a free name.
const maxCopies = 100

// SaveCopy saves a workflow for the caller and returns its path. It never overwrites: if name is taken
// by a different workflow, the copy gets a number.
func (ud *Store) SaveCopy(c *web.Call, name string, raw []byte) (string, error) {
	defer ud.cfg.Quotas.Of(c.User).Change()()
	for n := 1; n <= maxCopies; n++ {
		path := fmt.Sprintf("%s/%s.json", workflowsDir, name)
		if n > 1 {
			path = fmt.Sprintf("%s/%s (%d).json", workflowsDir, name, n)
		}
		if existing, err := ud.Workflow(c, c.User, path); err == nil && bytes.Equal(existing, raw) {
			return path, nil
		} else if cluster.CodeOf(err) != cluster.NotFound {
			continue
		}
		cmd, err := ud.putDoc(c, &files.PutDoc{User: c.User, Path: path, IfAbsent: true}, raw)
		if err == nil {
			_, err = web.Commit(c, ud.cfg.Propose, cmd)
		}
		if cluster.CodeOf(err) != cluster.Conflict {
			return path, err
		}
	}
	return "", cluster.Errorf(cluster.Conflict, "You already have %d copies of this workflow. Delete or rename some first.", maxCopies)
}
