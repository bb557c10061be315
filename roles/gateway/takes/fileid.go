package takes

import "github.com/ahelme/comfyume/cluster/files"

// FileID returns the ID of the take that consists of one file.
func FileID(f *files.File) string { return idOf(f) }
