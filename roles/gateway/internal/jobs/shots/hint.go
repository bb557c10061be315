package shots

import (
	"encoding/json"
	"regexp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// hintField is the member of a prompt's extra_data that holds a hint. ComfyUI ignores it.
const hintField = "workshop"

// maxName bounds a name in a hint, in bytes.
const maxName = 200

// Hint is the client's description of the workflow that it queues. Every field is optional.
type Hint struct {
	Name  string `json:"name,omitempty"`  // of the workflow's tab
	Saved bool   `json:"saved,omitempty"` // the tab is a saved workflow
	Shot  string `json:"shot,omitempty"`  // the key of the job that this one repeats, or of the take that was opened
	Film  string `json:"film,omitempty"`  // the ID of the film that the user picked for it
	// Checksum is the 32-bit FNV-1a hash of the saved file, if the tab has no changes.
	Checksum uint32 `json:"checksum,omitempty"`
}

// HintOf ignores a malformed hint: naming must never keep a job from running.
func HintOf(extraData json.RawMessage) Hint {
	extra, err := rawjson.ParseObject(rawjson.OrEmpty(extraData))
	if err != nil {
		return Hint{}
	}
	var h Hint
	if raw, ok := extra.Lookup(hintField); !ok || json.Unmarshal(raw, &h) != nil {
		return Hint{}
	}
	return h
}

// Pin marks the extra_data of a repeated job so that it stays in the shot of the original.
func Pin(extra *rawjson.Object, key string) {
	if key != "" {
		extra.Set(hintField, rawjson.Encode(Hint{Shot: key}))
	}
}

var (
	// tabSuffix matches what is appended to the title of a reopened take and of a second tab with the same name.
	tabSuffix = regexp.MustCompile(`( take \d+)?( \(\d+\))?(\.app)?$`)
	// placeholder matches the titles of tabs whose workflow has no name.
	placeholder = regexp.MustCompile(`^(Unsaved Workflow( take)?|Not saved( take)?|where_you_were)$`)
)

// workflowName returns the name of the workflow in the tab, or "" if it has none.
func (h Hint) workflowName() string {
	name := cluster.Plain(h.Name, maxName)
	if h.Saved {
		return name
	}
	name = tabSuffix.ReplaceAllString(name, "$3")
	if placeholder.MatchString(name) {
		return ""
	}
	return name
}
