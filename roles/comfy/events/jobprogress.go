package events

import "github.com/ahelme/comfyume/roles/comfy/rawjson"

// TypeJobProgress is our own message type, sent only by a gateway. ComfyUI's progress messages cover
// one node; this one covers the whole job.
const TypeJobProgress = "workshop_progress"

// JobProgressData is the data of a TypeJobProgress message.
type JobProgressData struct {
	PromptID string `json:"prompt_id"`
	Percent  int    `json:"percent"`
	Stage    string `json:"stage"`          // for people to read, such as "Sampling, pass 1 of 2"
	Step     int    `json:"step,omitempty"` // of the running node, if it counts steps
	Steps    int    `json:"steps,omitempty"`
}

// JobProgress returns a TypeJobProgress message.
func JobProgress(data JobProgressData) Message {
	return Message{TypeJobProgress, rawjson.Encode(data)}
}
