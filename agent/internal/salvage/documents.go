package salvage

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

func isHidden(name string) bool { return strings.HasPrefix(name, ".workshop/") }

func (p *person) recoverDocuments(ctx context.Context) {
	rename := strings.NewReplacer(p.renames...)
	for _, name := range slices.Sorted(maps.Keys(p.old.Docs)) {
		d, item := p.old.Docs[name], Item{Kind: KindDocument, Name: name}
		own, exists := p.now.Docs[name]
		// Hidden folders hold records that are named after a file's contents.
		present := exists && (own.Revision() == d.Revision() || isHidden(path.Dir(name)))
		switch key := p.old.DocKey(d); {
		case name == ".workshop/render-requests.json" || !p.wanted(item, key, d.Modified, present):
		case strings.HasPrefix(name, ".workshop/rendering/"):
			p.list(Item{Kind: "render of a cut"}, "unfinished, and not started again")
		case p.Other.IsLost(d.Ref):
			p.list(item, "already lost in the other copy")
		default:
			written := false
			err := p.followMoves(ctx, &d, rename)
			if err == nil {
				written, err = p.saveDocument(ctx, d, &item)
			}
			if written || err != nil {
				p.report(item, err, key)
			} else {
				p.handled[key] = true
			}
		}
	}
}

// followMoves checks that a document can be read, and points films at the files that moved. Workflows stay as they are.
func (p *person) followMoves(ctx context.Context, d *files.Doc, rename *strings.Replacer) error {
	if d.Ref != "" && p.Propose == nil {
		return nil
	}
	raw, err := rows.Contents(ctx, p.Blobs, *d)
	if err != nil {
		return err
	}
	if !isHidden(d.Path) {
		for from, to := range p.places {
			if from != to && (bytes.Contains(raw, []byte(from.Path()+" ["+string(from.Area))) || from.Area == files.Input && bytes.Contains(raw, []byte(`"`+from.Path()+`"`))) {
				p.list(Item{Kind: KindDocument, Name: d.Path}, "loads "+from.Path()+", which is now "+to.Path())
			}
		}
		return nil
	}
	raw = []byte(rename.Replace(string(raw)))
	d.Data, d.Ref, d.Size = raw, "", int64(len(raw))
	if d.Size > files.MaxInline && p.Propose != nil {
		d.Data = nil
		d.Ref, _, err = p.Blobs.Put(ctx, bytes.NewReader(raw), d.Size)
	}
	return err
}

// saveDocument replaces a document that only changed in the other history, and otherwise adds a copy. Either way,
// both versions remain. It reports whether anything was missing.
func (p *person) saveDocument(ctx context.Context, d files.Doc, item *Item) (written bool, err error) {
	own, exists := p.currentDocument(d.Path)
	// An earlier recovery from the same history doesn't count as a change here.
	unchanged := p.mayReplace(p.now.DocKey(own), p.contentKey(own))
	_, mark := files.CopyOf(d.Path)
	put := &files.PutDoc{User: p.old.User, Path: d.Path, Data: d.Data, Ref: d.Ref, Size: d.Size, IfAbsent: !exists}
	var name string
	switch {
	case !exists:
	case own.Revision() == d.Revision():
		return false, nil
	case p.Current.IsLost(own.Ref):
		put.IfRevision = own.Revision()
	case unchanged && mark == "" && p.Current.Level() >= state.ConditionalWritesLevel:
		if name, _, err = p.saveCopy(ctx, own, files.MarkReplaced); err != nil {
			return false, err
		}
		put.IfRevision = own.Revision()
		if d.Path == files.FilmsPath {
			item.Note = "updated, including any deletions; the previous state is under Earlier versions"
		} else if !isHidden(d.Path) {
			item.Note = "the previous version is kept as " + name
		}
	default:
		name, written, err = p.saveCopy(ctx, d, cmp.Or(mark, files.MarkSalvaged))
		if d.Path == files.FilmsPath {
			item.Note = "changed in both copies, so new films and shots are added, other edits and cuts are under Earlier versions, and deleted films stay deleted"
		} else if !isHidden(d.Path) {
			item.Note = "changed in both copies, so saved as " + name
		}
		return written, err
	}
	if err = p.commit(ctx, put); err == nil {
		p.handled[p.contentKey(d)] = true
	}
	return true, err
}

// contentKey identifies contents that came from the other history.
func (p *person) contentKey(d files.Doc) rows.Key {
	return rows.KeyOf(p.Generation, p.old.User, d.Path, d.Revision())
}

func (p *person) currentDocument(name string) (d files.Doc, exists bool) {
	p.Current.Files(func(t *files.Table) { d, exists = t.Doc(p.old.User, name) })
	return d, exists && !d.Gone
}

// saveCopy stores a document under the first free name with a mark, unless an earlier one has the same contents.
func (p *person) saveCopy(ctx context.Context, d files.Doc, mark string) (name string, written bool, _ error) {
	for n := 1; ; n++ {
		name = files.CopyName(d.Path, mark, n)
		if other, taken := p.currentDocument(name); !taken {
			return name, true, p.commit(ctx, &files.PutDoc{User: p.old.User, Path: name, Data: d.Data, Ref: d.Ref, Size: d.Size, IfAbsent: true})
		} else if other.Revision() == d.Revision() {
			return name, false, nil
		}
	}
}
