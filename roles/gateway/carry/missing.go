package carry

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
)

// missingFiles holds the names of the files that an export leaves out, and whether each one is lost.
type missingFiles map[string]bool

// findMissing returns those of the named blobs that would make a download break off.
func (k *Carrier) findMissing(ctx context.Context, named map[string]cluster.Ref) missingFiles {
	unavailable := blob.Unavailable(ctx, k.cfg.Blobs, slices.Collect(maps.Values(named))...)
	missing := missingFiles{}
	for name, ref := range named {
		if unavailable[ref] {
			missing[name] = blob.IsLost(k.cfg.Blobs, ref)
		}
	}
	return missing
}

// withoutMissing filters results of stored, and adds those that it drops to missing.
func (k *Carrier) withoutMissing(ctx context.Context, stored []parcel.File, missing missingFiles) []parcel.File {
	named := map[string]cluster.Ref{}
	for _, f := range stored {
		named[f.Name] = cluster.Ref(f.Mark)
	}
	maps.Copy(missing, k.findMissing(ctx, named))
	return slices.DeleteFunc(stored, func(f parcel.File) bool { _, dropped := missing[f.Name]; return dropped })
}

func (m missingFiles) lines() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if m[name] {
			lines = append(lines, name+" (lost)")
		} else {
			lines = append(lines, name+" (unavailable)")
		}
	}
	return lines
}

const missingIntro = `These files are not included.
Unavailable: the file may be on a server that is offline. Export again later.
Lost: no server or backup has a copy. Run its job again, or upload it again.

`

// report returns the list to put in the ZIP, if anything is missing.
func (m missingFiles) report(at int64) []parcel.File {
	if len(m) == 0 {
		return nil
	}
	return []parcel.File{written("Missing files.txt", at, []byte(missingIntro+strings.Join(m.lines(), "\n")+"\n"))}
}
