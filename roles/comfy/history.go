package comfy

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// QueueItem is a prompt in /queue and in history: on the wire a list of
// [number, prompt_id, prompt, extra_data, outputs_to_execute]. A sixth element,
// which some servers send and which holds secrets, is dropped on reading.
type QueueItem struct {
	Number    float64
	PromptID  string
	Prompt    json.RawMessage
	ExtraData json.RawMessage
	Outputs   []string
}

// MarshalJSON writes the list.
func (q QueueItem) MarshalJSON() ([]byte, error) {
	return q.Encode(), nil
}

// Encode writes the list.
func (q QueueItem) Encode() json.RawMessage {
	return rawjson.List([]json.RawMessage{rawjson.Encode(q.Number), rawjson.Quote(q.PromptID), rawjson.OrEmpty(q.Prompt), rawjson.OrEmpty(q.ExtraData), rawjson.Encode(rawjson.NotNil(q.Outputs))})
}

// UnmarshalJSON reads the list.
func (q *QueueItem) UnmarshalJSON(raw []byte) error {
	parts, err := rawjson.ParseArray(raw)
	if err != nil {
		return fmt.Errorf("invalid queue item: %w", err)
	}
	if len(parts) < 4 {
		return fmt.Errorf("invalid queue item (%d elements): %w", len(parts), rawjson.ErrMalformed)
	}
	var out QueueItem
	if err := json.Unmarshal(parts[0], &out.Number); err != nil {
		return fmt.Errorf("invalid queue item: %w", err)
	}
	out.PromptID = rawjson.Scalar(parts[1])
	out.Prompt = append(out.Prompt, parts[2]...)
	out.ExtraData = append(out.ExtraData, parts[3]...)
	if len(parts) > 4 && !rawjson.IsNull(parts[4]) {
		if err := json.Unmarshal(parts[4], &out.Outputs); err != nil {
			return fmt.Errorf("invalid queue item: %w", err)
		}
	}
	*q = out
	return nil
}

// Queue is the answer of GET /queue.
type Queue struct {
	Running []QueueItem `json:"queue_running"`
	Pending []QueueItem `json:"queue_pending"`
}

// MarshalJSON writes empty lists for nil.
func (q Queue) MarshalJSON() ([]byte, error) { return q.Encode(), nil }

// Encode writes the body without walking the prompts again.
func (q Queue) Encode() json.RawMessage {
	items := func(in []QueueItem) json.RawMessage {
		out := make([]json.RawMessage, len(in))
		for i, item := range in {
			out[i] = item.Encode()
		}
		return rawjson.List(out)
	}
	return rawjson.Object{{Key: "queue_running", Value: items(q.Running)}, {Key: "queue_pending", Value: items(q.Pending)}}.Bytes()
}

// IsRunning reports whether a prompt runs.
func (q Queue) IsRunning(id string) bool { return hasPrompt(q.Running, id) }

// IsPending reports whether a prompt waits.
func (q Queue) IsPending(id string) bool { return hasPrompt(q.Pending, id) }

func hasPrompt(items []QueueItem, id string) bool {
	return slices.ContainsFunc(items, func(q QueueItem) bool { return q.PromptID == id })
}

// Status words of a HistoryStatus.
const (
	HistorySuccess = "success"
	HistoryError   = "error" // also when interrupted
)

// HistoryStatus says how a prompt went.
type HistoryStatus struct {
	StatusStr string           `json:"status_str"`
	Completed bool             `json:"completed"`
	Messages  []HistoryMessage `json:"messages"`
}

// MarshalJSON writes an empty list for no messages.
func (s HistoryStatus) MarshalJSON() ([]byte, error) {
	type plain HistoryStatus
	p := plain(s)
	if p.Messages == nil {
		p.Messages = []HistoryMessage{}
	}
	return rawjson.Encode(p), nil
}

// Succeeded reports whether the run went to its end. A ComfyUI says so of one that a cycle
// ended, too, and keeps the error beside it.
func (s HistoryStatus) Succeeded() bool {
	m, failed := s.Message(events.TypeExecutionError)
	return s.StatusStr == HistorySuccess && (!failed || m.Blocked())
}

// Interrupted reports whether the prompt was stopped on request.
func (s HistoryStatus) Interrupted() bool {
	_, ok := s.Message(events.TypeExecutionInterrupted)
	return ok
}

// Message returns the message of a type, if history kept one.
func (s HistoryStatus) Message(typ string) (events.Message, bool) {
	for _, m := range s.Messages {
		if m.Type == typ {
			return events.Message(m), true
		}
	}
	return events.Message{}, false
}

// HistoryMessage is a Message written as [type, data].
type HistoryMessage events.Message

// MarshalJSON writes the pair.
func (m HistoryMessage) MarshalJSON() ([]byte, error) {
	return rawjson.List([]json.RawMessage{rawjson.Quote(m.Type), rawjson.OrEmpty(m.Data)}), nil
}

// UnmarshalJSON reads the pair, or a bare type with perhaps ": why" after it:
// some servers keep no more. The reason becomes the exception's message.
func (m *HistoryMessage) UnmarshalJSON(raw []byte) error {
	if line, ok := rawjson.Text(raw); ok {
		typ, why, reasoned := strings.Cut(line, ": ")
		m.Type, m.Data = typ, nil
		if reasoned {
			m.Data = rawjson.Encode(events.ExecutionErrorData{ExceptionMessage: why})
		}
		return nil
	}
	parts, err := rawjson.ParseArray(raw)
	if err != nil {
		return fmt.Errorf("invalid history message: %w", err)
	}
	if len(parts) != 2 {
		return fmt.Errorf("invalid history message (%d elements): %w", len(parts), rawjson.ErrMalformed)
	}
	m.Type = rawjson.Scalar(parts[0])
	m.Data = append(json.RawMessage(nil), parts[1]...)
	return nil
}

// HistoryEntry is one finished prompt: its outputs by node id, and who shows them.
type HistoryEntry struct {
	Prompt  QueueItem      `json:"prompt"`
	Outputs rawjson.Object `json:"outputs"`
	Status  HistoryStatus  `json:"status"`
	Meta    rawjson.Object `json:"meta"`
	Used    Used           `json:"used"` // of those that the workshop keeps; no ComfyUI shows it
}

// Used is what a job was made of beside its graph: what its inputs and models were then, by the
// names that the graph has for them.
type Used struct {
	Inputs map[string]string `json:"inputs,omitempty"`
	Models map[string]string `json:"models,omitempty"`
	// UnappliedLoRAs says how much of a LoRA ComfyUI could not apply, "all" or "most", by node and then
	// by the file's base name. It is a GPU machine's claim, so check it against the graph.
	UnappliedLoRAs map[string]map[string]string `json:"unapplied_loras,omitempty"`
}

// NodeMeta is one entry of HistoryEntry.Meta.
type NodeMeta struct {
	NodeID      string  `json:"node_id"`
	DisplayNode string  `json:"display_node"`
	ParentNode  *string `json:"parent_node"`
	RealNodeID  string  `json:"real_node_id"`
}

// Encode writes the entry as a value of the history object.
func (h HistoryEntry) Encode() json.RawMessage {
	out := rawjson.Object{{Key: "prompt", Value: h.Prompt.Encode()}, {Key: "outputs", Value: h.Outputs.Bytes()}, {Key: "status", Value: rawjson.Encode(h.Status)}, {Key: "meta", Value: h.Meta.Bytes()}}
	if len(h.Used.Inputs)+len(h.Used.Models)+len(h.Used.UnappliedLoRAs) > 0 {
		out.Set("used", rawjson.Encode(h.Used))
	}
	return out.Bytes()
}

// DisplayNode is the node that shows what another has made.
func (h HistoryEntry) DisplayNode(node string) string {
	raw, _ := h.Meta.Lookup(node)
	var m NodeMeta
	if json.Unmarshal(raw, &m) == nil && m.DisplayNode != "" {
		return m.DisplayNode
	}
	return node
}

// EncodeHistory writes the answer of GET /history: entries in the order given,
// which must be oldest first.
func EncodeHistory(entries []HistoryEntry) json.RawMessage {
	all := make(rawjson.Object, len(entries))
	for i, e := range entries {
		all[i] = rawjson.Field{Key: e.Prompt.PromptID, Value: e.Encode()}
	}
	return all.Bytes()
}
