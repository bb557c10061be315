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

// Update is Modify for one of the caller's documents.
func (ud *Store) Update(c *web.Call, path string, contents func() ([]byte, error)) error {
	return ud.Modify(c, c.User, path, contents)
}

// maxAttempts limits how often Modify starts again after another gateway's write.
const maxAttempts = 8

// Modify saves what contents returns, unless that is nil. If the document changes after contents began, the log
// refuses the write and contents is called again, so it must read the document itself. It must not save anything.
func (ud *Store) Modify(ctx context.Context, u cluster.User, path string, contents func() ([]byte, error)) error {
	defer ud.cfg.Quotas.Of(u).Change()()
	for range maxAttempts {
		if err := ud.catchUp(ctx); err != nil {
			return cluster.Errorf(cluster.Unavailable, "The server can't save right now. Try again in a moment.")
		}
		put := &files.PutDoc{User: u, Path: path, IfAbsent: true}
		ud.cfg.Files(func(t *files.Table) {
			if d, ok := t.Doc(u, path); ok && !d.Gone {
				put.IfAbsent, put.IfRevision = false, d.Revision()
			}
		})
		raw, err := contents()
		if err != nil || raw == nil {
			return err
		}
		if put, err = ud.putDoc(ctx, put, raw); err != nil {
			return err
		}
		if _, err = web.Commit(ctx, ud.cfg.Propose, put); cluster.CodeOf(err) != cluster.Conflict {
			return err
		}
	}
	return cluster.Errorf(cluster.Unavailable, "This change wasn't saved, because another tab or device is saving too. Try again.")
}

// catchUp waits until this gateway has every committed change.
func (ud *Store) catchUp(ctx context.Context) error {
	if ud.cfg.Newest == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, newestWithin)
	defer cancel()
	return ud.cfg.Newest(ctx)
}
