package backups

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/backup"
)

// These keep the message within the length of a course's recorded problem.
const (
	maxNamedFiles = 3
	maxNameBytes  = 80
)

// missingFiles decides whether an archive may leave out files that can't be read. Only the
// instructor knows whether a file is permanently lost, or is on a machine that will come back.
type missingFiles struct {
	mu       sync.Mutex
	reported []cluster.Ref // by the last attempt to archive
	skipped  map[cluster.Ref]bool
}

// SkipMissing lets archives leave out the files that the last attempt reported as missing, and no
// others. It lasts until the agent restarts.
func (b *Backups) SkipMissing() {
	f := &b.missing
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.skipped == nil {
		f.skipped = map[cluster.Ref]bool{}
	}
	for _, ref := range f.reported {
		f.skipped[ref] = true
	}
}

// check fails if the backup lacks a file that hasn't been skipped.
func (f *missingFiles) check(m *backup.Manifest) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reported = slices.DeleteFunc(slices.Clone(m.Missing), func(ref cluster.Ref) bool { return f.skipped[ref] })
	if len(f.reported) == 0 {
		return nil
	}
	return cluster.Errorf(cluster.Internal, "the backup is incomplete, because %s missing, corrupt or on an offline machine (%s). %s",
		english.Plural(len(f.reported), "file is", "files are"), nameFiles(m, f.reported), cure.ArchiveMissing.Say())
}

// nameFiles lists the first few files that have a name, and counts the rest.
func nameFiles(m *backup.Manifest, refs []cluster.Ref) string {
	left := map[cluster.Ref]bool{}
	for _, ref := range refs {
		left[ref] = true
	}
	var names []string
	for _, file := range m.Files {
		if left[file.Ref] && len(names) < maxNamedFiles {
			delete(left, file.Ref)
			names = append(names, cluster.Clip(file.Path, maxNameBytes))
		}
	}
	switch {
	case len(names) == 0:
		return "internal data, such as previews, job history or deleted takes"
	case len(left) > 0:
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(left))
	}
	return strings.Join(names, ", ")
}
