package systemd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/site"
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
	f := status.Finding{Check: "service", Level: status.Fail, Cure: cure.FixService.Say()}
	s, err := m.Status(ctx)
	withLastError := func(what string) string {
		if last := m.LastError(ctx); last != "" {
			return what + "; last error: " + last
		}
		if strings.HasPrefix(s.Text, couldNotStart) { // Anyone can read this, unlike the journal.
			return what + "; " + s.Text
		}
		return what
	}
	switch {
	case err != nil:
		f.Level, f.Unchecked, f.What, f.Cure = status.Warn, true, fmt.Sprintf("could not get the service's status from systemd: %v", err), ""
	case s.Restarting():
		f.What = withLastError("the service has failed and is being restarted")
	case s.Down() && s.Result == "success":
		f.What, f.Cure = "the service is stopped", cure.StartService.Say()
	case s.Down():
		f.What = withLastError("the service has failed")
	case s.Active == "deactivating":
		f.What, f.Cure = "the service is stopping", cure.ServiceLog.Say()
	case strings.HasPrefix(s.Text, couldNotStart):
		f.What = "the service " + s.Text
	case s.Active != "active" || strings.HasPrefix(s.Text, "not ready"):
		f.What = "the service is not ready: " + cmp.Or(strings.TrimPrefix(s.Text, "not ready: "), "still starting")
		if s.Restarts > 0 {
			f.What = withLastError(f.What)
		}
	case strings.Contains(s.Text, "not on the tailnet"):
		f.What, f.Cure = "the service is "+s.Text, cure.ReachTailnet.Say()
	case silent != nil:
		f.What, f.Cure = fmt.Sprintf("the service is running, but %v", silent), cure.ServiceLog.Say()
	case s.Restarts > 0 && time.Since(StartedAt(u.StateDir())) < recentRestart:
		f.Level, f.Cure = status.Warn, cure.ServiceLog.Say()
		f.What = withLastError("the service is running again after " + english.Plural(s.Restarts, "automatic restart", ""))
	case !s.Enabled:
		f.Level, f.What, f.Cure = status.Warn, "the service is running, but won't start after a reboot", cure.EnableService.Say()
	default:
		f.Level, f.What, f.Cure = status.OK, "the service is running and set to start at boot", ""
	}
	return f
}
