package names

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/embedded"
)

// renameEmbeddings points text prompts at the stored names of the user's own embeddings.
func (d *Draft) renameEmbeddings() error {
	own := d.Listed.embeddings[d.user]
	if len(own) == 0 {
		return nil
	}
	prefix := private.StoredName(d.rooms.Saved(d.user), private.EmbeddingsFolder, "")
	return d.Graph.Strings(func(_ *workflow.Node, _, text string) (string, error) {
		renamed := workflow.ReplaceEmbeddings(text, func(name, file string) string {
			if slices.Contains(own, file) {
				return prefix + name
			}
			return name
		})
		if renamed != text {
			d.Undo.input(renamed, text) // a result's metadata can only be restored from the start of a string
			d.Undo.input(prefix, "")
		}
		return renamed, nil
	})
}

// hideOthersModels replaces a model name that a node pack could resolve to another user's file,
// because it matches by base name. The pack then treats the model as missing. It runs after
// localNames, which has given the user's own models their full paths.
func (d *Draft) hideOthersModels() error {
	return d.Graph.Strings(func(n *workflow.Node, _, value string) (string, error) {
		class, known := d.Listed.Info.Class(n.ClassType)
		if !known || class.Core() || class.OutputNode || !workflow.IsModel(value) || private.Named(value) {
			return value, nil
		}
		if !d.Listed.privateStems[modelStem(value)] || d.Listed.shared[workflow.SlashedName(value)] {
			return value, nil
		}
		sum := sha256.Sum256([]byte(value))
		missing := fmt.Sprintf("missing-%x%s", sum[:8], strings.Repeat("_", embedded.Room(value)))
		d.Undo.input(missing, value)
		return missing, nil
	})
}

func modelStem(name string) string {
	base := path.Base(strings.ReplaceAll(name, `\`, "/"))
	return strings.TrimSuffix(base, path.Ext(base))
}
