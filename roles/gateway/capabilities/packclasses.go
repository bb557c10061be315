package capabilities

import (
	"bytes"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func isPackOf(name string, class *workflow.Class) bool {
	return strings.EqualFold("custom_nodes."+name, class.PythonModule)
}

// BlockedPack names the pack of a class if it has scripts that pages don't get, or returns "".
func (k *Known) BlockedPack(class *workflow.Class) string {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for _, name := range k.withScripts {
		if isPackOf(name, class) && k.packs.given[name] == nil {
			return name
		}
	}
	return ""
}

// HasScript reports whether an allowed script of a class's pack mentions it, and so may change its values.
func (k *Known) HasScript(class *workflow.Class) bool {
	for name, p := range k.given() {
		if !isPackOf(name, class) {
			continue
		}
		for path, body := range p.Files {
			if strings.HasSuffix(path, "js") && bytes.Contains(body, []byte(class.Name)) {
				return true
			}
		}
	}
	return false
}

// ModelFolder returns the folder that an input chooses from, or "" if that is unknown.
func (k *Known) ModelFolder(class, input string) string {
	usual, folders := workflow.Loads(class, input), k.modelLoaders().Of(class, input).Folders
	if usual == "" && len(folders) == 1 {
		return workflow.ModelKind(folders[0])
	}
	return usual
}
