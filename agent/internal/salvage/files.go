package salvage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

const filesPerEntry = 200

func fileName(p files.Place) string { return string(p.Area) + "/" + p.Path() }

func fileItem(f files.File) Item {
	return Item{Kind: KindFile, Name: fileName(f.Place), minor: f.Place.Area == files.Temp}
}

// identity is the same for a file in both histories, even if its job ran in both.
func (p *person) identity(f files.File) rows.Key {
	if f.Item != "" {
		return rows.KeyOf(f.Place.Area, f.Prompt, f.Item, f.Ref)
	}
	return p.old.FileKey(f)
}

// recoverFiles adds takes and uploads. If a name is taken, all of that job's files move to a folder, so that a
// sequence stays whole.
func (p *person) recoverFiles(ctx context.Context) error {
	byIdentity, byPlace, binned := map[rows.Key]files.File{}, map[files.Place]files.File{}, map[rows.Key]bool{}
	for i, f := range slices.Concat(p.now.Binned, p.now.Files) {
		byIdentity[p.identity(f)], byPlace[f.Place], binned[p.identity(f)] = f, f, i < len(p.now.Binned)
	}
	folderOf := func(f files.File) string {
		return fmt.Sprintf("salvaged/%.4x", rows.KeyOf(p.Generation, cmp.Or(f.Prompt, fmt.Sprint(f.Ref, f.Created))))
	}
	var missing []files.File
	newClips := p.newClips(ctx)
	collides := map[string]bool{}
	for _, f := range p.old.Files {
		own, present := byIdentity[p.identity(f)]
		if same := byPlace[f.Place]; same.Ref == f.Ref && (same.Prompt == f.Prompt || same.Prompt == "") {
			own, present = same, true
		}
		if present {
			p.locate(f, own)
		}
		undeleted := present && binned[p.identity(own)] && len(p.ancestor) > 0 && p.old.FileKey(f) == p.now.FileKey(own)
		absent := !present || undeleted
		// Adding a file to a cut counts as changing it. Without fingerprints, the Older option decides.
		newlyCut := absent && len(p.ancestor) > 0 && p.isAmong(newClips, &f)
		switch {
		case !newlyCut && !p.wanted(fileItem(f), p.old.FileKey(f), f.Created, !absent):
		case undeleted:
			err := p.commit(ctx, &files.Discard{User: p.old.User, Files: []files.Picked{{Place: own.Place, Ref: own.Ref}}, Undo: true})
			p.report(fileItem(f), err, p.old.FileKey(f))
			p.addTake(own.Place.Path())
		default:
			missing = append(missing, f)
			collides[folderOf(f)] = collides[folderOf(f)] || byPlace[f.Place].Ref != ""
		}
	}
	for batch := range slices.Chunk(missing, filesPerEntry) {
		placed := slices.Clone(batch)
		for i, f := range batch {
			if collides[folderOf(f)] {
				placed[i].Place.Subfolder = path.Join(folderOf(f), f.Place.Subfolder)
			}
		}
		if err := p.adoptFiles(ctx, batch, placed); err != nil {
			return err
		}
	}
	return nil
}

// isAmong reports whether one of the clips uses a file. A cut names every version of a take by its draft.
func (p *person) isAmong(clips rows.Keys, f *files.File) bool {
	origin := p.old.Takes[f.Place.Path()].Provenance
	return clips[p.old.ClipKey(takes.FileID(f))] || clips[p.old.ClipKey(takes.SequenceID(f))] ||
		f.Place.Area == files.Output && origin.Version && clips[p.old.ClipKey(origin.FinalOf)]
}

// newClips returns the clips that the other history added to cuts.
func (p *person) newClips(ctx context.Context) rows.Keys {
	d := p.old.Docs[files.FilmsPath]
	if key := p.old.DocKey(d); p.inherited(key, d.Modified) || p.recovered[key] {
		return nil
	}
	raw, _ := rows.Contents(ctx, p.Blobs, d) // recoverDocuments reports a failure.
	clips := p.old.ClipKeys(raw)
	maps.DeleteFunc(clips, func(key rows.Key, _ bool) bool { return p.ancestor[key] || p.recovered[key] })
	maps.Copy(p.handled, clips)
	return clips
}

func (p *person) adoptFiles(ctx context.Context, from, to []files.File) (failed error) {
	if err := p.commit(ctx, &files.Adopt{User: p.old.User, Files: to}); err != nil {
		return err
	}
	for i, f := range to {
		var stored files.File
		p.Current.Files(func(t *files.Table) { stored, _ = t.File(p.old.User, f.Place) })
		if p.Propose != nil && stored.Ref != f.Ref {
			failed = cluster.Errorf(cluster.Conflict, "another file was just saved as %s; recover again", f.Place.Path())
			continue
		}
		p.locate(from[i], f)
		p.newFiles[f.Prompt] = true
		if f.Place.Area == files.Output {
			p.addTake(f.Place.Path())
		}
		item := fileItem(from[i])
		if f.Place != from[i].Place {
			item.Note = "saved as " + f.Place.Path()
		}
		p.handled[p.old.FileKey(from[i])] = true
		if p.hasContents(ctx, f.Ref) {
			p.report(item, nil)
		} else {
			p.list(item, "its contents aren't in this copy, so it only opens if another server or backup has them")
		}
	}
	return failed
}

func (r *recovery) hasContents(ctx context.Context, ref cluster.Ref) bool {
	if _, offloaded := r.Other.Offloaded(ref); offloaded || r.InBackup[ref] || r.Blobs == nil {
		return true
	}
	_, stored := r.Blobs.Has(ctx, ref)
	return stored
}

// locate records where a file is now. A take's ID depends on its path, and cuts store only that ID.
func (p *person) locate(from, to files.File) {
	p.places[from.Place] = to.Place
	if from.Place == to.Place {
		return
	}
	p.renames = append(p.renames, takes.FileID(&from), takes.FileID(&to))
	if id := takes.SequenceID(&from); id != "" {
		p.renames = append(p.renames, id, cmp.Or(takes.SequenceID(&to), id))
	}
	for _, suffix := range []string{"", " [" + string(from.Place.Area) + "]"} { // a film's references
		content := `,"content":"` + string(from.Ref)
		p.renames = append(p.renames, quoted(from.Place.Path()+suffix)+content, quoted(to.Place.Path()+suffix)+content)
	}
}

func quoted(text string) string {
	raw, _ := json.Marshal(text) // A string can always be encoded.
	return string(raw)
}

func (p *person) recoverModels(ctx context.Context) {
	for _, m := range p.old.Models {
		item, key, name := Item{Kind: "model", Name: m.Name}, p.old.ModelKey(m), m.Name
		own := p.Current.Catalogue().Model(m.ID)
		for n := 1; own.Version > 0 && own.SHA256 != m.SHA256; n++ {
			m.Name = files.CopyName(name, files.MarkSalvaged, n)
			own, item.Note = p.Current.Catalogue().Model(m.ID), "saved as "+m.Name
		}
		if p.wanted(item, key, m.Wanted/1000, own.Kept) { // Wanted is in microseconds.
			m.Version, m.Remove = own.Version, nil
			p.report(item, p.commit(ctx, &catalogue.Put{Model: m}), key)
		}
	}
}
