package templates

import "regexp"

// The kinds of media are read from the names of node types, so that they are known before any GPU has connected.
var (
	saverType  = regexp.MustCompile(`(?i)save|VideoCombine`)
	viewerType = regexp.MustCompile(`(?i)preview|ImageCompare|ShowText`)
	loaderType = regexp.MustCompile(`(?i)Load ?(Image|Video|Audio|3D)|RecordAudio|WebcamCapture`)

	mediaKinds = []struct {
		name    string
		pattern *regexp.Regexp
	}{
		{MakesVideo, regexp.MustCompile(`(?i)video|animated|webm`)},
		{MakesImage, regexp.MustCompile(`(?i)image|svg|mask|webcam`)},
		{MakesAudio, regexp.MustCompile(`(?i)audio`)},
		{"3d", regexp.MustCompile(`(?i)3d|glb`)},
		{"text", regexp.MustCompile(`(?i)text|PreviewAny`)},
	}
)

// MediaKinds lists the results of LoadedMedia, SavedMedia and ShownMedia, the most important first.
func MediaKinds() (names []string) {
	for _, kind := range mediaKinds {
		names = append(names, kind.name)
	}
	return names
}

// LoadedMedia returns the kind of file that a node type loads, or "".
func LoadedMedia(nodeType string) string { return mediaKind(loaderType, nodeType) }

// SavedMedia returns the kind of file that a node type saves, or "".
func SavedMedia(nodeType string) string { return mediaKind(saverType, nodeType) }

// ShownMedia returns the kind of media that a node type previews, or "".
func ShownMedia(nodeType string) string { return mediaKind(viewerType, nodeType) }

func mediaKind(action *regexp.Regexp, nodeType string) string {
	if !action.MatchString(nodeType) {
		return ""
	}
	for _, kind := range mediaKinds {
		if kind.pattern.MatchString(nodeType) {
			return kind.name
		}
	}
	return ""
}
