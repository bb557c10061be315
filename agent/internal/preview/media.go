package preview

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Media lists a workflow's results and inputs. It is read from the names of its node types, so that it
// is available before any GPU has connected.
type Media struct {
	Makes  []string       `json:"makes"`  // of video, image, audio, 3d and text, in that order
	Prompt bool           `json:"prompt"` // it takes a text prompt
	Files  map[string]int `json:"files"`  // how many files of each of those kinds it loads
}

var encoder = regexp.MustCompile(`(?i)TextEncode($|[^r])|TextGenerate|PrimitiveStringMultiline`)

func enabledNodes(raw []byte) ([]saved.Instance, error) {
	nodes, err := saved.Outline(raw)
	return slices.DeleteFunc(nodes, func(n saved.Instance) bool { return n.Disabled }), err
}

func mediaOf(nodes []saved.Instance) Media {
	m := Media{Makes: []string{}, Files: map[string]int{}}
	saves, shows := map[string]bool{}, map[string]bool{}
	for _, n := range nodes {
		switch loads, saving, showing := templates.LoadedMedia(n.Type), templates.SavedMedia(n.Type), templates.ShownMedia(n.Type); {
		case loads != "":
			m.Files[loads]++
		case saving != "":
			saves[saving] = true
		case showing != "":
			shows[showing] = true
		case encoder.MatchString(n.Type) || slices.ContainsFunc(n.Values, isSentence):
			m.Prompt = true
		}
	}
	if len(saves) == 0 { // beside a saved result, previews only show intermediate steps
		saves = shows
	}
	for _, kind := range templates.MediaKinds() {
		if saves[kind] {
			m.Makes = append(m.Makes, kind)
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
