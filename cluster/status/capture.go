package status

// Capture describes a template whose prompt has to come from ComfyUI's page. It is zero for any other template.
type Capture struct {
	State  string `json:"state,omitempty"`
	Detail string `json:"detail,omitempty"` // the pack for CaptureNeedsScripts, or why the last attempt failed
	Packs  bool   `json:"packs,omitempty"`  // it runs node packs, so it can't be rehearsed without a capture
	Since  int64  `json:"since,omitempty"`  // when this version was first captured
}

// The values of Capture.State.
const (
	CaptureNeedsNodes   = "needs-nodes"   // no GPU has described all its nodes
	CaptureNeedsScripts = "needs-scripts" // a pack's scripts aren't allowed
	CaptureDue          = "due"
	CaptureFailed       = "failed"
	CaptureDone         = "done"
	CaptureOutdated     = "outdated" // it works, but the frontend or a pack has changed since
)

// Missing reports whether the template needs a capture and has none.
func (c Capture) Missing() bool {
	return c.State != "" && c.State != CaptureDone && c.State != CaptureOutdated
}
