package film

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// maxRemoved is how many deleted films, shots and references a collection remembers.
const maxRemoved = 1000

// itemKey identifies a film, shot or reference briefly.
func itemKey(kind, id string) uint32 { return crc32.ChecksumIEEE([]byte(kind + "/" + id)) }

func (all *collection) itemKeys() map[uint32]bool {
	keys := map[uint32]bool{}
	for _, f := range all.Films {
		keys[itemKey("film", f.ID)] = true
		for _, shot := range f.Shots {
			if !all.isDeleted(shot) {
				keys[itemKey("shot", shot.ID)] = true
			}
		}
	}
	for _, r := range all.References {
		keys[itemKey("reference", r.Value)] = true
	}
	return keys
}

// recordRemovals remembers what an edit deleted, so that recovered work doesn't bring it back.
func (all *collection) recordRemovals(before map[uint32]bool) {
	present := all.itemKeys()
	all.Removed = slices.DeleteFunc(append(all.Removed, slices.Sorted(maps.Keys(before))...), func(key uint32) bool { return present[key] })
}

// mergeCopy adds the part of a source that its mark calls for. The whole source remains a version.
func (all *collection) mergeCopy(other *collection, src source) {
	switch _, mark := files.CopyOf(src.films); mark {
	case files.MarkReplaced:
		return
	case files.MarkBackup:
		other.Films = slices.DeleteFunc(other.Films, func(f *Film) bool { return all.byID(f.ID) != nil })
	case files.MarkSalvaged:
		removed := func(kind, id string) bool { return slices.Contains(all.Removed, itemKey(kind, id)) }
		other.Films = slices.DeleteFunc(other.Films, func(f *Film) bool { return removed("film", f.ID) })
		other.References = slices.DeleteFunc(other.References, func(r Reference) bool { return removed("reference", r.Value) })
		for _, f := range other.Films {
			f.Shots = slices.DeleteFunc(f.Shots[:min(len(f.Shots), 4*maxShots)], func(s Shot) bool { return removed("shot", s.ID) })
			if own := all.byID(f.ID); own != nil {
				f.Deleted = own.Deleted
			}
		}
	}
	all.merge(other)
}

// lostDocument returns a document's row if no server or backup has its contents, or nil.
func (s Store) lostDocument(u cluster.User, path string) *files.Doc {
	var d files.Doc
	s.Tables.Files(func(t *files.Table) { d, _ = t.Doc(u, path) })
	if !blob.IsLost(s.Blobs, d.Ref) {
		return nil
	}
	return &d
}

// modify is Documents.Modify, but first keeps a lost document's row as a copy. Its owner is then still told of
// the loss, and its contents are merged once they are found or restored.
func (s Store) modify(ctx context.Context, u cluster.User, path string, contents func() ([]byte, error)) error {
	return s.Documents.Modify(ctx, u, path, func() ([]byte, error) {
		lost := s.lostDocument(u, path)
		raw, err := contents()
		if err != nil || raw == nil {
			return nil, err
		}
		if lost = cmp.Or(lost, s.lostDocument(u, path)); lost != nil { // It may have been marked during the read.
			err = s.keepLost(ctx, u, lost)
		}
		return raw, err
	})
}

func (s Store) keepLost(ctx context.Context, u cluster.User, lost *files.Doc) error {
	docs := s.hiddenDocuments(u)
	for n := 1; ; n++ {
		put := &files.PutDoc{User: u, Path: files.CopyName(lost.Path, files.MarkLost, n), Ref: lost.Ref, Size: lost.Size, IfAbsent: true}
		at := slices.IndexFunc(docs, func(d files.Doc) bool { return d.Path == put.Path })
		if at < 0 {
			_, err := web.Commit(ctx, s.Propose, put)
			return err
		}
		if docs[at].Ref == lost.Ref {
			return nil
		}
	}
}
