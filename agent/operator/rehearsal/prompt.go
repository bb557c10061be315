package rehearsal

import (
	"encoding/json"
	"hash/crc32"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// templatePrompt returns a template's prompt with new seeds, or the result of a run that can't have one.
func (s *Stage) templatePrompt(name string, t *templates.Template, info *workflow.ObjectInfo, id string) (*workflow.Graph, operations.Result, string) {
	switch c := s.capture(name); {
	case c.State == status.CaptureDone || c.State == status.CaptureOutdated:
		graph, err := s.Gateway.TemplatePrompt(name, id)
		if err != nil {
			return nil, operations.Skipped, "only ComfyUI can queue the template: " + cluster.MessageOf(err)
		}
		return graph, "", ""
	case !c.Packs || c.State == status.CaptureNeedsNodes: // The gateway names the missing nodes.
	case c.State == status.CaptureFailed:
		return nil, operations.Skipped, "only ComfyUI can queue the template, because " + c.Detail
	default:
		return nil, operations.Skipped, "the template uses node packs, and hasn't been prepared on the Templates page"
	}
	nodes, err := saved.Prompt(t.Data, info)
	if err != nil {
		return nil, operations.Refused, err.Error()
	}
	for _, n := range nodes {
		class, _ := info.Class(n.Class)
		for input, raw := range n.Inputs {
			if spec, _ := class.Input(input); spec.Type == "INT" && workflow.IsSeed(input) && workflow.ParseLink(raw) == nil {
				n.Inputs[input] = rawjson.Encode(newSeed(spec, id))
			}
		}
	}
	graph, err := workflow.ParseGraph(rawjson.Encode(nodes))
	if err != nil {
		return nil, operations.Refused, err.Error()
	}
	return graph, "", ""
}

// newSeed derives a seed from a job's ID, within the range that the input accepts.
func newSeed(spec workflow.InputSpec, id string) int64 {
	const maxSeed = 1<<30 - 1
	limit := func(n *json.Number, absent int64) int64 {
		if n == nil {
			return absent
		}
		value, _ := n.Float64() // It is infinite if out of range.
		return int64(min(max(value, 0), maxSeed))
	}
	low, high := limit(spec.Min, 0), limit(spec.Max, maxSeed)
	return low + int64(crc32.ChecksumIEEE([]byte(id))>>2)%max(1, high-low+1)
}

func (s *Stage) capture(name string) status.Capture {
	for _, t := range s.Gateway.Templates() {
		if t.Name == name {
			return t.Capture
		}
	}
	return status.Capture{}
}

// awaitsCapture reports whether a run should wait for the instructor's browser, or for her to allow a pack's scripts.
func (s *Stage) awaitsCapture(name, id string) bool {
	if !s.Gateway.CapturingTemplates() {
		return false
	}
	state := s.capture(name).State
	return (state == status.CaptureDue || state == status.CaptureNeedsScripts) && s.captureWait.allows(id, time.Now())
}

// captureLimit is how long one rehearsal keeps its GPUs waiting for captures.
const captureLimit = 4 * time.Minute

// captureWait times the wait of the latest rehearsal.
type captureWait struct {
	mu        sync.Mutex
	rehearsal string
	since     time.Time
}

// allows takes the ID of a run's job, which ends with the run's number.
func (w *captureWait) allows(id string, now time.Time) bool {
	if !strings.HasPrefix(id, prefix) { // a warm-up or a test job
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if rehearsal := id[:strings.LastIndexByte(id, '-')]; rehearsal != w.rehearsal {
		w.rehearsal, w.since = rehearsal, now
	}
	return now.Sub(w.since) < captureLimit
}
