package systemd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/site"
)

// Status is the service's state according to systemd.
type Status struct {
	Active   string // active, activating, deactivating, inactive or failed
	Sub      string // such as running, start or auto-restart
	Result   string // success, or how the last run failed
	Text     string // the agent's own status line
	Restarts int    // automatic restarts since it was last started by hand
	PID      int    // 0 if no agent is running
	Enabled  bool   // it starts at boot
	Pending  bool   // systemd is about to start or stop it
}

// Restarting reports whether the agent has exited and systemd is about to start it again.
func (s Status) Restarting() bool { return strings.Contains(s.Sub, "auto-restart") }

// Down reports whether no agent is running or being started.
func (s Status) Down() bool {
	return s.Restarting() || !s.Pending && (s.Active == "failed" || s.Active == "inactive")
}

// Status asks systemd about the service. It needs no privileges.
func (m Manager) Status(ctx context.Context) (Status, error) {
	out, err := m.Command(ctx, "systemctl", "show", "--property=ActiveState,SubState,Result,StatusText,NRestarts,MainPID,UnitFileState,Job", Name)
	if err != nil {
		return Status{}, err
	}
	p := map[string]string{}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		p[key] = value
	}
	if p["ActiveState"] == "" {
		return Status{}, errors.New("systemd did not report the service's state")
	}
	s := Status{
		Active: p["ActiveState"], Sub: p["SubState"], Result: p["Result"], Text: p["StatusText"],
		Enabled: p["UnitFileState"] == "enabled", Pending: p["Job"] != "" && p["Job"] != "0",
	}
	s.Restarts, _ = strconv.Atoi(p["NRestarts"]) // A missing number counts as 0.
	s.PID, _ = strconv.Atoi(p["MainPID"])
	return s, nil
}

// journalLines is enough to reach back over the stack traces of a crash.
const journalLines = "20000"

// LastError returns why the service's most recent failed run ended, or "" if the journal has no
// failure or this user can't read it.
func (m Manager) LastError(ctx context.Context) string {
	out, err := m.Command(ctx, "journalctl", "--unit="+Name, "--lines="+journalLines, "--output=cat", "--no-pager", "--quiet")
	if err != nil {
		return ""
	}
	return lastError(strings.Split(out, "\n"))
}

func lastError(journal []string) string {
	const failed = Name + ": Failed with result "
	end := lastIndex(journal, func(line string) bool { return strings.HasPrefix(line, failed) })
	if end < 0 {
		return ""
	}
	isStart := func(line string) bool {
		return strings.HasPrefix(line, "Starting "+Name) || strings.HasPrefix(line, "Starting ComfyuME")
	}
	run := journal[lastIndex(journal[:end], isStart)+1:]
	if next := slices.IndexFunc(run, isStart); next >= 0 { // The agent's last line can be logged after systemd's.
		run = run[:next]
	}
	result := strings.Trim(strings.TrimPrefix(journal[end], failed), "'.")
	switch result {
	case "watchdog":
		return "the agent stopped responding, so systemd's watchdog killed it"
	case "oom-kill":
		return "the agent ran out of memory and was killed"
	case "timeout":
		return "the agent took too long to start or stop, so systemd killed it"
	}
	if reason := ExitReason(run); reason != "" {
		return reason
	}
	for _, prefix := range []string{Name + ": Failed to ", Name + ": Failed at step ", Name + ": Main process exited"} {
		if i := slices.IndexFunc(run, func(line string) bool { return strings.HasPrefix(line, prefix) }); i >= 0 {
			return strings.TrimPrefix(run[i], Name+": ")
		}
	}
	return "systemd reported the result " + result
}

// ExitReason returns the last error with which an agent exited in some lines of its output, or "".
func ExitReason(output []string) string {
	for _, line := range slices.Backward(output) {
		if reason, ok := strings.CutPrefix(line, "comfyume-agent: "); ok {
			return reason
		}
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return "the agent crashed (" + line + ")"
		}
	}
	return ""
}

func lastIndex(lines []string, match func(string) bool) int {
	for i, line := range slices.Backward(lines) {
		if match(line) {
			return i
		}
	}
	return -1
}

// ErrStarting is Health's answer until the agent's site is open.
var ErrStarting = errors.New("this machine is still starting")

// ErrSignIn is Health's answer while someone has to open Tailscale's sign-in link.
var ErrSignIn = errors.New("this machine has not joined the tailnet yet")

// Health asks the agent that uses a state folder whether it can take work. It returns nil if so,
// and otherwise the agent's reason. It works with every released version.
func Health(ctx context.Context, stateDir string) error {
	address, err := ReadStateFile(stateDir, site.AddressFile)
	if err != nil {
		return ErrStarting
	}
	if !isOwnAddress(address) {
		return fmt.Errorf("%s does not contain an address of this machine", filepath.Join(stateDir, site.AddressFile))
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/healthz", http.NoBody)
	if err != nil {
		return err
	}
	if token, err := ReadStateFile(stateDir, site.TokenFile); err == nil {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the agent is not responding")
	}
	if err != nil {
		return ErrStarting
	}
	defer func() { _ = resp.Body.Close() }()
	var report life.Report
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&report); err != nil {
		return fmt.Errorf("the agent's health check returned %s", resp.Status)
	}
	if report.Ready {
		return nil
	}
	for _, check := range report.Checks {
		switch {
		case check.OK || slices.Contains(report.Degraded, check.Name):
		case check.Waiting == life.WaitingForStartup || olderReleaseIsStarting(check):
			return ErrStarting
		case check.Waiting == life.WaitingForSignIn:
			return fmt.Errorf("%w (%s)", ErrSignIn, check.Cure)
		case check.Name == "tailnet" && check.Cure != "": // It can hold a sign-in link.
			return fmt.Errorf("%s (%s)", check.Detail, check.Cure)
		default:
			return errors.New(check.Detail)
		}
	}
	return ErrStarting
}

// olderReleaseIsStarting recognises the text of releases that do not send Checked.Waiting. An upgrade
// asks them before it begins, and after a rollback.
func olderReleaseIsStarting(check life.Checked) bool {
	return strings.HasPrefix(check.Detail, "this machine is still starting") || check.Detail == "not checked yet"
}

// ReadStateFile reads a short file for root from a folder that the service's user controls, so it
// follows no link out of the folder and doesn't wait for a pipe.
func ReadStateFile(stateDir, name string) (string, error) {
	root, err := os.OpenRoot(stateDir)
	if err != nil {
		return "", err
	}
	defer func() { _ = root.Close() }()
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", name)
	}
	raw, err := io.ReadAll(io.LimitReader(f, 1024))
	return strings.TrimSpace(string(raw)), err
}

// isOwnAddress reports whether text is an IP address of this machine with a port.
func isOwnAddress(text string) bool {
	address, err := netip.ParseAddrPort(text)
	if err != nil {
		return false
	}
	ip := address.Addr().Unmap().WithZone("")
	own, _ := net.InterfaceAddrs() // Without them, only the loopback counts.
	return ip.IsLoopback() || ip.IsUnspecified() ||
		slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), ip.String()+"/") })
}

const pollInterval = 250 * time.Millisecond

// WaitHealthy returns nil once the service is running and its agent can take work. It fails as
// soon as the agent exits, with the agent's last error, or when ctx ends, with what the agent was
// waiting for. progress, if not nil, is called whenever that reason changes.
func (m Manager) WaitHealthy(ctx context.Context, stateDir string, progress func(reason error)) error {
	restarts, waiting := -1, ErrStarting
	for {
		s, err := m.Status(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("the service is not ready: %w", waiting)
		}
		if err != nil {
			return err
		}
		if restarts < 0 {
			restarts = s.Restarts
		}
		if s.Down() && s.Result == "success" {
			return errors.New("the service stopped without reporting an error")
		}
		if s.Down() || s.Restarts > restarts {
			return fmt.Errorf("the service failed: %s", cmp.Or(m.LastError(ctx), "systemd reported the result "+s.Result))
		}
		if state, _ := life.ParseStatusLine(s.Text); s.Sub == "start" && state == life.StartFailed {
			return errors.New("the service " + s.Text)
		}
		reason := Health(ctx, stateDir)
		if reason == nil && s.Active == "active" {
			return nil
		}
		if reason != nil && ctx.Err() == nil && reason.Error() != waiting.Error() {
			waiting = reason
			if progress != nil {
				progress(reason)
			}
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
}
