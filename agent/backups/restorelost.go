package backups

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"slices"

	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/backup"
)

// replaceLostDocuments gives each of a user's lost documents its last contents from before the loss. The newest
// backup doesn't have those, so it searches from the chosen one backwards. It returns the paths that it wrote.
func replaceLostDocuments(ctx context.Context, im *importv1.Import, v *backup.Vault, chosen *backup.Manifest, in Asked) (written []string, _ error) {
	var lost []files.Doc
	im.Machine.Files(func(t *files.Table) { lost = t.Docs(in.User, "") })
	lostAt := map[cluster.Ref]int64{}
	for _, f := range im.Machine.LostFiles() {
		lostAt[f.Ref] = f.At
	}
	if lost = slices.DeleteFunc(lost, func(d files.Doc) bool { return lostAt[d.Ref] == 0 }); len(lost) == 0 {
		return nil, nil
	}
	heads, err := v.List(ctx)
	if len(heads) == 0 {
		return nil, err
	}
	for _, d := range lost {
		original, _ := files.CopyOf(d.Path)
		for _, head := range heads {
			if head.Made.After(chosen.Made) || head.Made.UnixMilli() >= lostAt[d.Ref] || head.Made.UnixMilli() < accountCreated(im, in.User) {
				continue
			}
			m, err := v.Find(ctx, head.Name)
			if err != nil {
				return written, err
			}
			selected, _ := m.Pick(in.User, in.Path) // It only fails if nothing matches.
			at := slices.IndexFunc(selected, func(f backup.File) bool {
				return f.Path == path.Join(string(in.User), "documents", original) && !slices.Contains(m.Missing, f.Ref)
			})
			if at >= 0 {
				if err := replaceDocument(ctx, im, v, &files.PutDoc{User: in.User, Path: d.Path, Ref: selected[at].Ref, IfRevision: d.Revision()}); err != nil {
					return written, err
				}
				written = append(written, d.Path)
				break
			}
		}
	}
	return written, nil
}

// accountCreated bounds the search, because earlier backups may hold someone else's work under the same username.
func accountCreated(im *importv1.Import, u cluster.User) int64 {
	var p people.Person
	im.Machine.People(func(t *people.Table) { p, _ = t.Person(u) })
	return p.Created
}

// replaceDocument commits put, with the contents that its Ref has in the backups.
func replaceDocument(ctx context.Context, im *importv1.Import, v *backup.Vault, put *files.PutDoc) error {
	body, size, err := v.OpenBlob(ctx, put.Ref)
	if err != nil {
		return err
	}
	raw, err := io.ReadAll(body)
	if err = errors.Join(err, body.Close()); err != nil {
		return err
	}
	if put.Size = size; size <= files.MaxInline {
		put.Ref, put.Data = "", raw
	} else if _, _, err := im.Blobs.Put(ctx, bytes.NewReader(raw), size); err != nil {
		return err
	}
	return cluster.Commit(ctx, im.Propose, put)
}
