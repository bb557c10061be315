package install

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
)

var distInfo = regexp.MustCompile(`^([a-z0-9][\w.]*)-([\w.+!]+)\.dist-info$`)

// preferredVersions returns the library versions that a new environment should keep if it can:
// those of the environment that it extends, and ComfyUI's for the rest. Otherwise a rebuild would
// pick up new releases, and a pack that they broke would seem to be broken by the newcomer.
func (in *Installer) preferredVersions(base Base, have []string, packs []operations.Pin) []string {
	for n := len(packs) - 1; n > 0; n-- {
		dir := in.environmentDir(base, have, packs[:n])
		if !Whole(dir) {
			continue
		}
		// Asking the environment's Python would run its libraries' code.
		folders, err := fs.Glob(os.DirFS(dir), ".venv/lib/python*/site-packages/*.dist-info")
		if err != nil {
			continue
		}
		preferred := slices.Clone(have)
		for _, folder := range folders {
			if m := distInfo.FindStringSubmatch(strings.ToLower(path.Base(folder))); m != nil {
				prefix := strings.NewReplacer("_", "-", ".", "-").Replace(m[1]) + "=="
				preferred = slices.DeleteFunc(preferred, func(pin string) bool { return strings.HasPrefix(pin, prefix) })
				preferred = append(preferred, prefix+m[2])
			}
		}
		return preferred
	}
	return have
}
