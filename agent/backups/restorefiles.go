package backups

import (
	"context"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/backup"
)

// BackupFiles answers POST /api/backup/files: files of a backup that were brought back
// into the running workshop.
type BackupFiles struct {
	Schema  int      `json:"schema_version"`
	Backup  string   `json:"backup"`
	Taken   int      `json:"taken"`
	Already int      `json:"already"`        // they are there, byte for byte
	Renamed []string `json:"renamed"`        // where another file has the name now, "old -> new"
	Failed  []string `json:"failed"`         // with the reason
	Lost    []string `json:"lost,omitempty"` // before the backup was made
}

// Bring puts one person's files of a backup back, or some of them, beside what they have
// now: only lost documents are replaced.
func (b *Backups) Bring(ctx context.Context, im *importv1.Import, in Asked) (BackupFiles, error) {
	out := BackupFiles{Schema: 1, Renamed: []string{}, Failed: []string{}}
	if in.User == "" {
		return out, cluster.Errorf(cluster.Invalid, "specify whose files to restore with --user=NAME")
	}
	p, err := b.place(in.Place)
	if err != nil {
		return out, err
	}
	im.Mark = "restored"
	m, err := p.vault.Find(ctx, b.ownName(ctx, p, in.Name))
	if err != nil {
		return out, err
	}
	list, err := m.Pick(in.User, in.Path)
	if err != nil {
		return out, err
	}
	out.Backup, out.Lost = m.Name, m.LostPaths(in.User, in.Path)
	replaced, err := replaceLostDocuments(ctx, im, p.vault, m, in)
	if err != nil {
		return out, err
	}
	out.Taken = len(replaced)
	isReplaced := func(name string) bool {
		return slices.Contains(replaced, strings.TrimPrefix(name, string(in.User)+"/documents/"))
	}
	out.Lost = slices.DeleteFunc(out.Lost, isReplaced)
	list = slices.DeleteFunc(list, func(f backup.File) bool { return isReplaced(f.Path) })
	size := map[cluster.Ref]int64{}
	for _, one := range m.Blobs {
		size[one.Ref] = one.Bytes
	}
	for _, f := range list {
		rest := strings.TrimPrefix(f.Path, string(in.User)+"/")
		area, path, _ := strings.Cut(rest, "/")
		bring := bringFile
		if area == modelsFolder {
			bring = bringModel
		}
		place, err := bring(ctx, im, p.vault, importv1.File{User: in.User, Area: area, Path: path, Ref: f.Ref, Size: size[f.Ref], Made: m.Made.UnixMilli()})
		if err == nil && f.VersionOf != "" {
			link := &takes.SetVersion{User: in.User, Path: place.Path, Draft: f.VersionOf}
			if f.Unused {
				link.Mark = takes.Reject
			}
			err = cluster.Commit(ctx, im.Propose, link)
		}
		switch {
		case ctx.Err() != nil:
			return out, context.Cause(ctx)
		case backup.Unreachable(err): // the remaining files would fail too; running the command again skips what is done
			return out, err
		case err != nil:
			out.Failed = append(out.Failed, rest+": "+life.Sentence(err))
		case place.Already:
			out.Already++
		default:
			out.Taken++
			if place.Path != path {
				out.Renamed = append(out.Renamed, rest+" -> "+area+"/"+place.Path)
			}
		}
	}
	return out, nil
}

func bringFile(ctx context.Context, im *importv1.Import, v *backup.Vault, f importv1.File) (importv1.Place, error) {
	if place, err := im.Look(f); err != nil || place.Already {
		return place, err
	}
	body, _, err := v.OpenBlob(ctx, f.Ref)
	if err != nil {
		return importv1.Place{}, err
	}
	defer body.Close()
	return im.Take(ctx, f, body)
}
