package web

import (
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// MediaType says what a file is by its name, and whether a page may show it in
// place. What could run a script in the participant's page is only downloaded.
func MediaType(name string) (ctype string, inline bool) {
	switch strings.ToLower(path.Ext(name)) {
	case ".png":
		return "image/png", true
	case ".jpg", ".jpeg":
		return "image/jpeg", true
	case ".webp":
		return "image/webp", true
	case ".gif":
		return "image/gif", true
	case ".avif":
		return "image/avif", true
	case ".mp4", ".m4v":
		return "video/mp4", true
	case ".webm":
		return "video/webm", true
	case ".mov":
		return "video/quicktime", true
	case ".mkv":
		return "video/x-matroska", true
	case ".avi":
		return "video/x-msvideo", false
	case ".mxf":
		return "video/x-mxf", false
	case ".mts", ".m2ts", ".ts":
		return "video/mp2t", false
	case ".wav":
		return "audio/wav", true
	case ".mp3":
		return "audio/mpeg", true
	case ".flac":
		return "audio/flac", true
	case ".ogg", ".opus":
		return "audio/ogg", true
	case ".m4a":
		return "audio/mp4", true
	case ".txt":
		return "text/plain; charset=utf-8", true
	case ".json":
		return "application/json", false
	case ".glb":
		return "model/gltf-binary", false
	}
	return "application/octet-stream", false
}

// LoadsMedia reports whether a node seems to load a media file of that name. The node's type and the
// file's extension are all that a saved workflow tells.
func LoadsMedia(class, value string) bool {
	base, _ := workflow.SplitAnnotation(value)
	kind, _ := MediaType(base)
	media, _, _ := strings.Cut(kind, "/")
	return strings.Contains(class, "Load") && slices.Contains([]string{"image", "video", "audio", "model"}, media)
}
