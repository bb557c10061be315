package systemd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// recentRestart is how long an automatic restart remains a warning.
const recentRestart = 10 * time.Minute

// StartedAt returns when the agent that uses a state folder started, or the zero time.
func StartedAt(stateDir string) time.Time {
	info, err := os.Stat(filepath.Join(stateDir, site.AddressFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// Diagnose returns doctor's finding about the service. silent is why its agent gave no answer, or
// nil if it answered or was not asked.
func (m Manager) Diagnose(ctx context.Context, u *Unit, silent error) status.Finding {
	kind, a := condition.ServiceDown, condition.Args{Node: "this machine"}
	s, err := m.Status(ctx)
	state, detail := life.ParseStatusLine(s.Text)
	withLastError := func(what string) string {
		if last := m.LastError(ctx); last != "" {
			return what + "; last error: " + last
		}
		if state == life.StartFailed { // Anyone can read this, unlike the journal.
			return what + "; " + s.Text
		}
		return what
	}
	switch {
	case err != nil:
		kind, a.Detail = condition.CheckSkipped, fmt.Sprintf("could not get the service's status from systemd: %v", err)
	case s.Restarting():
		a.Detail = withLastError("the service has failed and is being restarted")
	case s.Down() && s.Result == "success":
		a.Detail, a.Cure = "the service is stopped", cure.StartService.Say()
	case s.Down():
		a.Detail = withLastError("the service has failed")
	case s.Active == "deactivating":
		a.Detail, a.Cure = "the service is stopping", cure.ServiceLog.Say()
	case state == life.StartFailed:
		a.Detail = "the service " + s.Text
	case s.Active != "active" || state == life.NotReady:
		if state != life.NotReady {
			detail = s.Text
		}
		a.Detail = "the service is not ready: " + cmp.Or(detail, "still starting")
		if s.Restarts > 0 {
			a.Detail = withLastError(a.Detail)
		}
	case state == life.OffTailnet:
		a.Detail, a.Cure = "the service is "+s.Text, cure.ReachTailnet.Say()
	case silent != nil:
		a.Detail, a.Cure = fmt.Sprintf("the service is running, but %v", silent), cure.ServiceLog.Say()
	case s.Restarts > 0 && time.Since(StartedAt(u.StateDir())) < recentRestart:
		kind = condition.ServiceUnreliable
		a.Detail = withLastError("the service is running again after " + english.Plural(s.Restarts, "automatic restart", ""))
	case !s.Enabled:
		kind, a.Detail, a.Cure = condition.ServiceUnreliable, "the service is running, but won't start after a reboot", cure.EnableService.Say()
	default:
		return status.Finding{Check: "service", Level: status.OK, What: "the service is running and set to start at boot"}
	}
	return kind.Finding("service", a)
}
