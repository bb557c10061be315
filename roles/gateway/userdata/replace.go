package userdata

import (
	"context"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Contents returns up to limit bytes of a user's document, or nil if there is no such document.
func (ud *Store) Contents(ctx context.Context, u cluster.User, path string, limit int64) ([]byte, error) {
	r, _, err := ud.document(ctx, u, path)
	if cluster.CodeOf(err) == cluster.NotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(io.LimitReader(r, limit))
}

// SaveIf writes one of the caller's documents unless check returns an error. While check runs, this
// gateway has every earlier change, and holds back the caller's other saves.
func (ud *Store) SaveIf(c *web.Call, path string, raw []byte, check func() error) error {
	return ud.Update(c, path, func() ([]byte, error) { return raw, check() })
}

// Update is SaveIf for contents that depend on what is saved.
func (ud *Store) Update(c *web.Call, path string, contents func() ([]byte, error)) error {
	defer ud.cfg.Quotas.Of(c.User).Change()()
	if ud.cfg.Newest != nil {
		ctx, cancel := context.WithTimeout(c, newestWithin)
		defer cancel()
		if ud.cfg.Newest(ctx) != nil {
			return cluster.Errorf(cluster.Unavailable, "The server can't save right now. Try again in a moment.")
		}
	}
	raw, err := contents()
	if err != nil {
		return err
	}
	cmd, err := ud.putDoc(c, &files.PutDoc{User: c.User, Path: path}, raw)
	if err == nil {
		_, err = web.Commit(c, ud.cfg.Propose, cmd)
	}
	return err
}
