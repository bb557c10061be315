package workflow

import "path/filepath"

// ComfyuME v1 kept the class's models in models/shared/TYPE, and personal ones in models/user.
const (
	V1SharedModels = "shared"
	V1UserModels   = "user"
)

// IsV1Folder reports whether an entry of a models folder belongs to v1's layout, and so is not a model type.
func IsV1Folder(name string) bool { return name == V1SharedModels || name == V1UserModels }

// ModelRoots returns the folders in which to look for checkpoints/, loras/ and so on: each models
// folder, followed by its V1SharedModels, which need not exist.
func ModelRoots(dirs []string) (roots []string) {
	for _, dir := range dirs {
		roots = append(roots, dir, filepath.Join(dir, V1SharedModels))
	}
	return roots
}
