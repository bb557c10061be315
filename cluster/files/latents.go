package files

import (
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// LatentNode begins the IDs of the nodes that save a draft's latents, from which its full render continues.
const LatentNode = "workshop_draft_latent_"

func isLatent(item string) bool { return strings.HasPrefix(item, LatentNode) }

// IsLatent reports whether a result is one of a draft's latents. They accompany the take of their job, but may
// lack that role if they came from an attached ComfyUI.
func (f *File) IsLatent() bool { return isLatent(f.Item) }

// LatentPrefix begins the file names of a draft's latents.
const LatentPrefix = "draft_"

// IsRestoredLatent reports whether a file is a draft's latent that came back from a backup, without its job.
func (f *File) IsRestoredLatent() bool {
	return f.Item == "" && strings.HasPrefix(f.Place.Name, LatentPrefix) && strings.HasSuffix(f.Place.Name, ".latent")
}

// OrphanedLatents returns the latents of jobs that have no other result, by user.
func (t *Table) OrphanedLatents() map[cluster.User][]File {
	orphans := map[cluster.User][]File{}
	for user := range t.homes {
		var latents []File
		hasTake := map[string]bool{}
		t.Results(user, func(f *File) {
			if f.IsLatent() {
				latents = append(latents, *f)
			} else {
				hasTake[f.Prompt] = true
			}
		})
		for _, f := range latents {
			if !hasTake[f.Prompt] {
				orphans[user] = append(orphans[user], f)
			}
		}
	}
	return orphans
}
