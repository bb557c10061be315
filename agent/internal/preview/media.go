package preview

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Media lists a workflow's results and inputs. It is read from the names of its node types, so that it
// is available before any GPU has connected.
type Media struct {
	Makes  []string       `json:"makes"`  // of video, image, audio, 3d and text, in that order
	Prompt bool           `json:"prompt"` // it takes a text prompt
	Files  map[string]int `json:"files"`  // how many files of each of those kinds it loads
}

var (
	saver   = regexp.MustCompile(`(?i)save|VideoCombine`)
	viewer  = regexp.MustCompile(`(?i)preview|ImageCompare|ShowText`)
	loader  = regexp.MustCompile(`(?i)Load ?(Image|Video|Audio|3D)|RecordAudio|WebcamCapture`)
	encoder = regexp.MustCompile(`(?i)TextEncode($|[^r])|TextGenerate|PrimitiveStringMultiline`)

	kinds = []struct {
		name    string
		pattern *regexp.Regexp
	}{
		{"video", regexp.MustCompile(`(?i)video|animated|webm`)},
		{"image", regexp.MustCompile(`(?i)image|svg|mask|webcam`)},
		{"audio", regexp.MustCompile(`(?i)audio`)},
		{"3d", regexp.MustCompile(`(?i)3d|glb`)},
		{"text", regexp.MustCompile(`(?i)text|PreviewAny`)},
	}
)

func enabledNodes(raw []byte) ([]saved.Instance, error) {
	nodes, err := saved.Outline(raw)
	return slices.DeleteFunc(nodes, func(n saved.Instance) bool { return n.Disabled }), err
}

// kindOf returns the kind of media that a node type's name mentions, or "".
func kindOf(nodeType string) string {
	for _, kind := range kinds {
		if kind.pattern.MatchString(nodeType) {
			return kind.name
		}
	}
	return ""
}

func mediaOf(nodes []saved.Instance) Media {
	m := Media{Makes: []string{}, Files: map[string]int{}}
	saves, shows := map[string]bool{}, map[string]bool{}
	for _, n := range nodes {
		switch kind := kindOf(n.Type); {
		case loader.MatchString(n.Type):
			m.Files[kind]++
		case kind != "" && saver.MatchString(n.Type):
			saves[kind] = true
		case kind != "" && viewer.MatchString(n.Type):
			shows[kind] = true
		case encoder.MatchString(n.Type) || slices.ContainsFunc(n.Values, isSentence):
			m.Prompt = true
		}
	}
	if len(saves) == 0 { // beside a saved result, previews only show intermediate steps
		saves = shows
	}
	for _, kind := range kinds {
		if saves[kind.name] {
			m.Makes = append(m.Makes, kind.name)
		}
	}
	return m
}

// isSentence recognises the prompt of a node that needs no text encoder, such as a paid service's.
func isSentence(value json.RawMessage) bool {
	const minWords = 6 // more than the longest options of lists
	text, _ := rawjson.Text(value)
	return len(strings.Fields(text)) >= minWords && !workflow.IsModel(text)
}
