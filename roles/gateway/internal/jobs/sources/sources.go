// Package sources keeps the temporary files that jobs load, such as recordings and 3D views.
//
// Each gets a second entry among its owner's uploads, so it is counted, backed up, archived and exported like any
// other source. Prompts aren't rewritten: once the temporary file has expired, its name finds that upload. If a name is
// reused, it finds the latest content, and the earlier one stays under a name with its checksum.
package sources

import (
	"fmt"
	"path"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// folder is the upload folder that mirrors the temporary one.
const folder = "take-sources"

// KeptAt returns the upload that keeps a temporary file. Any other file keeps its place.
func KeptAt(p files.Place) files.Place {
	if p.Area != files.Temp {
		return p
	}
	return files.Place{Area: files.Input, Subfolder: path.Join(folder, p.Subfolder), Name: p.Name}
}

// SupersededAt returns the upload that keeps a temporary file's content once its name has been reused.
func SupersededAt(p files.Place, content cluster.Ref) files.Place {
	const maxStem, maxExtension, checksumDigits = 200, 20, 12
	p = KeptAt(p)
	ext := path.Ext(p.Name)
	p.Name = fmt.Sprintf("%s-%.*s%s", cluster.Clip(strings.TrimSuffix(p.Name, ext), maxStem), checksumDigits, content, cluster.Clip(ext, maxExtension))
	return p
}

// Find returns one of a user's files, or the upload that has outlasted it.
func Find(t *files.Table, user cluster.User, p files.Place) (files.File, bool) {
	if f, ok := t.File(user, p); ok {
		return f, true
	}
	return t.File(user, KeptAt(p))
}

// Keep returns the commands that keep a job's temporary inputs.
func Keep(t *files.Table, job *jobs.Submit) (puts []*files.PutInput) {
	for _, in := range job.Inputs {
		from := files.PlaceOfValue(in.Value)
		if from.Area != files.Temp || in.Name == "" { // An input without a name is only a guess.
			continue
		}
		kept, exists := t.File(job.ID.User, KeptAt(from))
		if kept.Ref == in.Ref {
			continue
		}
		if exists {
			puts = append(puts, &files.PutInput{User: job.ID.User, Place: SupersededAt(from, kept.Ref), Ref: kept.Ref, Size: kept.Size})
		}
		puts = append(puts, &files.PutInput{User: job.ID.User, Place: KeptAt(from), Ref: in.Ref, Size: in.Size, Overwrite: true})
	}
	return puts
}

// EarlierName returns the name under which a temporary file's content is already kept, or else its own.
func EarlierName(t *files.Table, user cluster.User, p files.Place, content cluster.Ref) string {
	for _, f := range t.Files(user, files.Input) {
		if p.Area == files.Temp && f.Ref == content && f.Place.Subfolder == KeptAt(p).Subfolder {
			return f.Place.Name
		}
	}
	return p.Name
}
