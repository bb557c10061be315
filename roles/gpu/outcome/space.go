package outcome

import (
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// OutOfSpace reports whether an error says that a disk is full.
func OutOfSpace(err error) bool {
	return err != nil && (cluster.CodeOf(err) == cluster.NoSpace || mentionsFullDisk(err.Error()))
}

// OutOfSpace reports whether ComfyUI failed because its disk is full.
func (e Ending) OutOfSpace() bool {
	return e.Failure != nil && mentionsFullDisk(string(e.Failure.Message))
}

// mentionsFullDisk looks for the text of ENOSPC and EDQUOT, which Go, Python, FFmpeg and safetensors all quote.
func mentionsFullDisk(message string) bool {
	message = strings.ToLower(message)
	return strings.Contains(message, "no space left on device") || strings.Contains(message, "disk quota exceeded")
}
