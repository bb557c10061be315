package events

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// The types of JSON messages that this package names. Custom nodes send others,
// which travel as they are.
const (
	TypeStatus               = "status"
	TypeExecutionStart       = "execution_start"
	TypeExecutionCached      = "execution_cached"
	TypeExecuting            = "executing"
	TypeProgress             = "progress"
	TypeProgressState        = "progress_state"
	TypeExecuted             = "executed"
	TypeExecutionSuccess     = "execution_success"
	TypeExecutionError       = "execution_error"
	TypeExecutionInterrupted = "execution_interrupted"
	TypeFeatureFlags         = "feature_flags"
	TypeNotification         = "notification"
	TypeLogs                 = "logs"
	TypeWorkshop             = "workshop" // ours, between a page and its gateway only
)

// Message is one JSON text frame of the socket.
type Message struct {
	Type string          `json:"type"`
	Data json.RawMessage `json:"data"`
}

// ParseMessage reads a text frame, tolerating Python's NaN.
func ParseMessage(raw []byte) (Message, error) {
	fields, err := rawjson.ParseObject(rawjson.Sanitize(raw))
	if err != nil {
		return Message{}, fmt.Errorf("invalid ComfyUI message: %w", err)
	}
	typ, _ := fields.Lookup("type")
	name, ok := rawjson.Text(typ)
	if !ok {
		return Message{}, fmt.Errorf("invalid ComfyUI message: %w: missing type field", rawjson.ErrMalformed)
	}
	data, _ := fields.Lookup("data")
	return Message{Type: name, Data: data}, nil
}

// Encode writes {"type":...,"data":...}, data as it is.
func (m Message) Encode() []byte {
	out := append([]byte(`{"type":`), rawjson.Quote(m.Type)...)
	out = append(out, `,"data":`...)
	if len(m.Data) == 0 {
		out = append(out, "null"...)
	}
	out = append(out, m.Data...)
	return append(out, '}')
}

// Decode reads the data into one of this package's structs.
func (m Message) Decode(into any) error {
	if err := json.Unmarshal(m.Data, into); err != nil {
		return fmt.Errorf("invalid %s message: %w", m.Type, err)
	}
	return nil
}

// Ends reports whether m is the last message of its job: executing without a
// node. Clients fetch history as soon as they see it.
func (m Message) Ends() bool {
	if m.Type != TypeExecuting {
		return false
	}
	data, err := rawjson.ParseObject(m.Data)
	if err != nil {
		return false
	}
	node, ok := data.Lookup("node")
	return ok && rawjson.IsNull(node)
}

// Terminal reports whether m tells how its job ended.
func (m Message) Terminal() bool {
	switch m.Type {
	case TypeExecutionSuccess, TypeExecutionError, TypeExecutionInterrupted:
		return true
	}
	return false
}

// Custom reports whether m is some custom node's own: they speak to their page without
// naming the prompt.
func (m Message) Custom() bool {
	switch m.Type {
	case TypeStatus, TypeExecutionStart, TypeExecutionCached, TypeExecuting, TypeProgress, TypeProgressState,
		TypeExecuted, TypeExecutionSuccess, TypeExecutionError, TypeExecutionInterrupted,
		TypeFeatureFlags, TypeNotification, TypeLogs:
		return false
	}
	return !strings.HasPrefix(m.Type, "asset")
}

// PromptID returns the prompt that m is about, if it names one.
func (m Message) PromptID() (string, bool) {
	if len(m.Data) == 0 || rawjson.Check(m.Data) != nil {
		return "", false
	}
	spans, ok := rawjson.ObjectSpans(m.Data, 0)
	if !ok {
		return "", false
	}
	s, ok := rawjson.Find(spans, "prompt_id")
	if !ok {
		return "", false
	}
	return rawjson.Text(json.RawMessage(m.Data[s.Start:s.End]))
}

// WithPromptID names another prompt everywhere m names one: at the top and, in
// progress_state, in each node's entry. All other bytes stay. A message that
// names no prompt is returned unchanged.
func (m Message) WithPromptID(id string) (Message, error) {
	if len(m.Data) == 0 {
		return m, nil
	}
	if err := rawjson.Check(m.Data); err != nil {
		return m, fmt.Errorf("could not rewrite the prompt ID in the %s message: %w", m.Type, err)
	}
	top, ok := rawjson.ObjectSpans(m.Data, 0)
	if !ok {
		return m, nil
	}
	value := rawjson.Quote(id)
	edits := promptIDEdits(nil, top, value)
	if nodes, ok := rawjson.Find(top, "nodes"); ok && m.Type == TypeProgressState {
		entries, _ := rawjson.ObjectSpans(m.Data, nodes.Start)
		for _, e := range entries {
			entry, _ := rawjson.ObjectSpans(m.Data, e.Start)
			edits = promptIDEdits(edits, entry, value)
		}
	}
	m.Data = rawjson.Splice(m.Data, edits)
	return m, nil
}

func promptIDEdits(edits []rawjson.Edit, spans []rawjson.Span, value []byte) []rawjson.Edit {
	for _, s := range spans {
		if s.Key == "prompt_id" {
			edits = append(edits, rawjson.Edit{Start: s.Start, End: s.End, Value: value})
		}
	}
	return edits
}
