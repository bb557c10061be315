package inventory

import "github.com/ahelme/comfyume/roles/comfy/private"

// Markers lists the empty files, and the folders (ending in a slash), that a workspace holds while
// ComfyUI is asked for its nodes. A list that offers a marker chooses from the user's files.
func Markers() []string {
	return []string{"input/" + private.Folder + "/"}
}
