package takes

import (
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
)

// FileID returns the ID of the take that consists of one file.
func FileID(f *files.File) string { return idOf(f) }

// SequenceID returns the ID of the image sequence that a file would be a frame of, or "".
func SequenceID(f *files.File) string { return sequence.ID(f) }

// SourceID returns the ID of a result or an upload in cuts. It changes when the name is reused for other
// content. For a result, it equals the take's ID.
func SourceID(f *files.File) string {
	if f.Place.Area == files.Input {
		return "u" + idOf(f)
	}
	return idOf(f)
}
