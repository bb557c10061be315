package backup

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
)

// unnamed starts the path of a lost file that has no name, such as a proxy or a job's history.
const unnamed = "_internal/"

// Has reports whether the target holds a blob. An unmounted or unreachable target is an error.
func (v *Vault) Has(ctx context.Context, ref cluster.Ref) (bool, error) {
	if !ref.Valid() {
		return false, nil
	}
	_, err := v.shelf.Size(ctx, blobName(ref))
	if err = v.diagnose(ctx, err); cluster.CodeOf(err) == cluster.NotFound {
		return false, nil
	}
	return err == nil, err
}

// setLost moves the lost blobs' names from Files to Lost.
func (m *Manifest) setLost(lost map[cluster.Ref]bool) {
	nameless := maps.Clone(lost)
	for _, f := range m.Files {
		if lost[f.Ref] {
			m.Lost = append(m.Lost, f)
			delete(nameless, f.Ref)
		}
	}
	m.Files = slices.DeleteFunc(m.Files, func(f File) bool { return lost[f.Ref] })
	for _, ref := range slices.Sorted(maps.Keys(nameless)) {
		m.Lost = append(m.Lost, File{Path: unnamed + string(ref), Ref: ref})
	}
}

// LostPaths returns the paths of the lost files that Pick would otherwise return.
func (m *Manifest) LostPaths(user cluster.User, path string) (paths []string) {
	for _, f := range pick(m.Lost, user, path) {
		paths = append(paths, f.Path)
	}
	return paths
}

// DescribeLost returns a sentence that names up to limit of a backup's lost files, or "" for none.
func DescribeLost(paths []string, limit int) string {
	if len(paths) == 0 {
		return ""
	}
	names := slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return strings.HasPrefix(p, unnamed) })
	internal := len(paths) - len(names)
	if more := len(names) - limit; more > 0 {
		names = append(names[:limit], english.Plural(more, "other file", ""))
	}
	if internal > 0 {
		names = append(names, english.Plural(internal, "internal file", "")+" (such as previews or job history)")
	}
	return "Lost before this backup, and not included: " + english.WordSeries(names, "and") + "."
}
