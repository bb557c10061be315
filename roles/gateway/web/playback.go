package web

import (
	"io"

	"github.com/ahelme/comfyume/roles/gateway/internal/media/faststart"
)

// MayFaststart reports whether a file of that name can have a playback copy that differs from it.
func MayFaststart(name string) bool {
	ctype, _ := MediaType(name)
	return ctype == "video/mp4" || ctype == "video/quicktime"
}

// ForPlayback returns the bytes to give a video player: the file with its index moved to the front if
// that is needed and possible, otherwise the file itself. The size is the same, and the result depends
// only on the name and contents, so every range request sees the same bytes.
func ForPlayback(name string, file io.ReaderAt, size int64) (content io.ReaderAt, moved bool) {
	if MayFaststart(name) {
		if view, ok := faststart.Open(file, size); ok {
			return view, true
		}
	}
	return file, false
}
