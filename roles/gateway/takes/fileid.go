package takes

import (
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
)

// FileID returns the ID of the take that consists of one file.
func FileID(f *files.File) string { return idOf(f) }

// SequenceID returns the ID of the image sequence that a file would be a frame of, or "".
func SequenceID(f *files.File) string { return sequence.ID(f) }
