package comfy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// ErrorDetail is one complaint in ComfyUI's shape.
type ErrorDetail struct {
	Type      string          `json:"type"`
	Message   string          `json:"message"`
	Details   string          `json:"details"`
	ExtraInfo json.RawMessage `json:"extra_info"`
}

// MarshalJSON writes {} where there is no extra info: pages read into it.
func (d ErrorDetail) MarshalJSON() ([]byte, error) {
	type plain ErrorDetail
	p := plain(d)
	if rawjson.IsNull(p.ExtraInfo) {
		p.ExtraInfo = json.RawMessage("{}")
	}
	return rawjson.Encode(p), nil
}

// UnmarshalJSON also takes a plain string, as some servers answer.
func (d *ErrorDetail) UnmarshalJSON(raw []byte) error {
	if s, ok := rawjson.Text(raw); ok {
		*d = ErrorDetail{Type: "error", Message: s}
		return nil
	}
	type plain ErrorDetail
	var p plain
	if err := json.Unmarshal(raw, &p); err != nil {
		return err
	}
	*d = ErrorDetail(p)
	return nil
}

// NodeError is what is wrong with one node and which outputs suffer.
type NodeError struct {
	Errors           []ErrorDetail `json:"errors"`
	DependentOutputs []string      `json:"dependent_outputs"`
	ClassType        string        `json:"class_type"`
}

// NodeErrors are complaints by node id.
type NodeErrors map[string]*NodeError

// MarshalJSON writes {} for nil.
func (n NodeErrors) MarshalJSON() ([]byte, error) {
	if n == nil {
		return []byte("{}"), nil
	}
	return rawjson.Encode(map[string]*NodeError(n)), nil
}

// UnmarshalJSON takes the empty list that older servers send for none.
func (n *NodeErrors) UnmarshalJSON(raw []byte) error {
	if rawjson.IsNull(raw) || rawjson.Begins(raw) == '[' {
		*n = nil
		return nil
	}
	var m map[string]*NodeError
	if err := json.Unmarshal(raw, &m); err != nil {
		return err
	}
	*n = m
	return nil
}

// PromptError is the answer to a prompt that was not accepted. The page shows
// "message: details" and marks the nodes. Status is not on the wire; 0 means 400.
type PromptError struct {
	Status int         `json:"-"`
	Detail ErrorDetail `json:"error"`
	Nodes  NodeErrors  `json:"node_errors"`
}

func (e *PromptError) Error() string {
	if e.Detail.Details == "" {
		return e.Detail.Message
	}
	return e.Detail.Message + ": " + e.Detail.Details
}

// HTTPStatus is the status to answer with.
func (e *PromptError) HTTPStatus() int {
	if e.Status == 0 {
		return http.StatusBadRequest
	}
	return e.Status
}

// WithStatus returns a copy that is answered with another status.
func (e *PromptError) WithStatus(status int) *PromptError {
	c := *e
	c.Status = status
	return &c
}

// WithErrorID returns a copy whose details end with an id: pages show "message:
// details". A ComfyUI says none.
func (e *PromptError) WithErrorID(id string) *PromptError {
	c := *e
	if c.Detail.Details != "" {
		c.Detail.Details += "\n"
	}
	c.Detail.Details += events.ErrorIDMark + id
	return &c
}

// Encode writes the body of the answer.
func (e *PromptError) Encode() []byte { return rawjson.Encode(e) }

// NewPromptError makes an error of any type: for what ComfyUI itself never says.
func NewPromptError(typ, message, details string) *PromptError {
	return &PromptError{Detail: ErrorDetail{Type: typ, Message: message, Details: details}}
}

// NoPrompt is the answer to a body without a prompt.
func NoPrompt() *PromptError {
	return NewPromptError("no_prompt", "No prompt provided", "No prompt provided")
}

// EmptyPrompt is the answer to a workflow without nodes.
func EmptyPrompt() *PromptError {
	return NewPromptError("prompt_no_outputs", "The workflow is empty",
		"Add at least one node that saves or previews an image, then queue again.")
}

// NoOutputs is the answer to a prompt none of whose nodes gives a result.
func NoOutputs() *PromptError {
	return NewPromptError("prompt_no_outputs", "Prompt has no outputs", "")
}

// MissingClassType is the answer to a node that does not say what it is.
func MissingClassType(node, title string) *PromptError {
	name := title
	if name == "" {
		name = "ID #" + node
	}
	return missingNode(node, nil, title, fmt.Sprintf("Node '%s' has no class_type. The workflow may be corrupted or a custom node is missing.", name))
}

// UnknownClass is the answer to a node of a class that no server has.
func UnknownClass(node, class, title string) *PromptError {
	if title == "" {
		title = class
	}
	return missingNode(node, class, title, fmt.Sprintf("Node '%s' not found. The custom node may not be installed.", title))
}

func missingNode(node string, class any, title, message string) *PromptError {
	e := NewPromptError("missing_node_type", message, fmt.Sprintf("Node ID '#%s'", node))
	e.Detail.ExtraInfo = rawjson.Encode(map[string]any{"node_id": node, "class_type": class, "node_title": title})
	return e
}

// OutputsFailed is the answer to a prompt of which no output can be made.
// lines are the complaints about the outputs themselves.
func OutputsFailed(nodes NodeErrors, lines []string) *PromptError {
	e := NewPromptError("prompt_outputs_failed_validation", "Prompt outputs failed validation", strings.Join(lines, "\n"))
	e.Nodes = nodes
	return e
}

// InvalidJSON is the answer to a body that cannot be read at all.
func InvalidJSON(err error) *PromptError {
	return NewPromptError("invalid_prompt", "The request could not be read", err.Error())
}
