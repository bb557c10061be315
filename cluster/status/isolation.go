package status

// Isolation is how a worker keeps participants' files apart. It is "" for a worker that is offline,
// or whose agent is too old to report it; no protection may be assumed then.
type Isolation string

// The values of Isolation. The first four have private workspaces that passed the self-check.
const (
	IsolationLandlock   Isolation = "landlock"
	IsolationTurnedOff  Isolation = "landlock-off"         // by --comfyui-landlock=false
	IsolationNoLandlock Isolation = "landlock-unavailable" // in this kernel or container
	IsolationNotLinux   Isolation = "not-linux"
	IsolationFailed     Isolation = "failed"   // the self-check; it takes no jobs
	IsolationPending    Isolation = "pending"  // ComfyUI has not been checked since it started
	IsolationAttached   Isolation = "attached" // node packs are not isolated
	IsolationSimulator  Isolation = "simulator"
)

// Known returns i, or "" if this build does not know it.
func (i Isolation) Known() Isolation {
	switch i {
	case IsolationLandlock, IsolationTurnedOff, IsolationNoLandlock, IsolationNotLinux, IsolationFailed, IsolationPending, IsolationAttached, IsolationSimulator:
		return i
	}
	return ""
}
