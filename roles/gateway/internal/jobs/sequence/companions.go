package sequence

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
)

// FileKey identifies a result by its job and item.
type FileKey struct{ prompt, item string }

// KeyOf returns the key by which companions refer to f.
func KeyOf(f *files.File) FileKey { return FileKey{f.Prompt, f.Item} }

// JobKeyOf returns the key by which a draft's latents refer to f, or to any other take of their job.
func JobKeyOf(f *files.File) FileKey { return FileKey{prompt: f.Prompt} }

// OwnerOf returns the key of the file that f accompanies, and false if f is not a companion.
func OwnerOf(f *files.File) (FileKey, bool) {
	if f.IsLatent() {
		return JobKeyOf(f), true
	}
	return FileKey{f.Prompt, f.Origin.CompanionOf}, f.Origin.Role == files.RoleCompanion
}

// companionIndex holds companions by the file that they accompany.
type companionIndex map[FileKey][]Result

// splitCompanions separates companions from the other results. A companion whose owner has been
// deleted stays among those, so that it is still listed and exported. Latents never do.
func splitCompanions(results []Result) (others []Result, companions companionIndex) {
	present := map[FileKey]bool{}
	for i := range results {
		if r := &results[i]; !r.Removed && r.File.Origin.Role != files.RoleCompanion {
			present[KeyOf(&r.File)] = true
		}
	}
	companions = companionIndex{}
	for _, r := range results {
		switch owner, ok := OwnerOf(&r.File); {
		case r.File.IsRestoredLatent():
		case !r.File.IsLatent() && (!ok || !present[owner]):
			others = append(others, r)
		case !r.Removed:
			companions[owner] = append(companions[owner], r)
		}
	}
	return others, companions
}

func (c companionIndex) of(owners []Result) (out []Result) {
	out = slices.Clone(c[JobKeyOf(&owners[0].File)])
	for i := range owners {
		out = append(out, c[KeyOf(&owners[i].File)]...)
	}
	slices.SortFunc(out, func(a, b Result) int { return cmp.Compare(a.File.Place.Name, b.File.Place.Name) })
	return out
}
