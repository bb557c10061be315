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

// hint is the client's description of the workflow that it queues. Every field is optional.
type hint struct {
	Name  string `json:"name,omitempty"`  // of the workflow's tab
	Saved bool   `json:"saved,omitempty"` // the tab is a saved workflow
	Shot  string `json:"shot,omitempty"`  // the key of the job that this one repeats
}

// hintOf ignores a malformed hint: naming must never keep a job from running.
func hintOf(extraData json.RawMessage) hint {
	extra, err := rawjson.ParseObject(rawjson.OrEmpty(extraData))
	if err != nil {
		return hint{}
	}
	var h hint
	if raw, ok := extra.Lookup(hintField); !ok || json.Unmarshal(raw, &h) != nil {
		return hint{}
	}
	return h
}

// Pin marks the extra_data of a repeated job so that it stays in the shot of the original.
func Pin(extra *rawjson.Object, key string) {
	if key != "" {
		extra.Set(hintField, rawjson.Encode(hint{Shot: key}))
	}
}

var (
	// tabSuffix matches what is appended to the title of a reopened take and of a second tab with the same name.
	tabSuffix = regexp.MustCompile(`( take \d+)?( \(\d+\))?$`)
	// placeholder matches the titles of tabs whose workflow has no name.
	placeholder = regexp.MustCompile(`^(Unsaved Workflow( take)?|Not saved( take)?|where_you_were)$`)
)

// workflowName returns the name of the workflow in the tab, or "" if it has none.
func (h hint) workflowName() string {
	name := cluster.Plain(h.Name, maxName)
	if h.Saved {
		return name
	}
	name = tabSuffix.ReplaceAllString(name, "")
	if placeholder.MatchString(name) {
		return ""
	}
	return name
}
