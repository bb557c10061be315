package web

import (
	"bytes"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// WorkflowInPNG returns the workflow that ComfyUI saved in a PNG, or nil. The start of the file is
// enough, because the workflow precedes the pixels.
func WorkflowInPNG(png []byte) []byte {
	texts, _ := mediafile.PNGTexts(bytes.NewReader(png), int64(len(png))) // reading memory cannot fail
	for _, chunk := range texts {
		if key, text, ok := chunk.Plain(); ok && key == "workflow" {
			return []byte(text)
		}
	}
	return nil
}
