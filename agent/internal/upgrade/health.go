package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/agent/site"
)

// CheckHistory names the health check that fails when a migration has archived part of the data.
const CheckHistory = "history"

const pollInterval = 250 * time.Millisecond

// awaitStable returns nil once the service has been healthy for Settle without restarting.
func (u *upgrader) awaitStable(parent context.Context) (err error) {
	ctx, cancel := context.WithTimeout(parent, u.Wait+u.Settle)
	defer cancel()
	defer func() {
		if err != nil && parent.Err() != nil {
			err = errors.New("the health check was interrupted")
		}
	}()
	if err := u.Manager.WaitHealthy(ctx, u.stateDir, u.waiting); err != nil {
		return err
	}
	u.Progress(fmt.Sprintf("Checking that it stays healthy for %s", u.Settle))
	pid, since, problem := 0, time.Time{}, errors.New("the new version did not stay healthy long enough")
	for {
		status, err := u.Manager.Status(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("the service is not healthy after %s: %w", u.Wait, problem)
		}
		if err != nil {
			return err
		}
		if pid = cmp.Or(pid, status.PID); status.PID != pid || status.Down() {
			return fmt.Errorf("the service stopped soon after starting: %s", cmp.Or(u.Manager.LastError(ctx), "see journalctl -u comfyume"))
		}
		err = u.trialError(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			if !since.IsZero() {
				u.waiting(err)
			}
			since, problem = time.Time{}, err
		case err != nil:
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= u.Settle:
			return nil
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
}

func (u *upgrader) waiting(reason error) { u.Progress("Waiting: " + reason.Error()) }

// recordWorking notes which optional parts work before the upgrade, so that the trial requires them.
func (u *upgrader) recordWorking(ctx context.Context, gpu bool) {
	u.journal.Tailnet = u.tailnetError(ctx) == nil
	u.journal.ComfyUI = gpu && u.comfyUIError(ctx) == nil
}

// trialError is nil if the agent is ready and the parts that recordWorking noted still work.
func (u *upgrader) trialError(ctx context.Context) error {
	err := systemd.Health(ctx, u.stateDir)
	if err == nil && u.journal.Tailnet {
		err = u.tailnetError(ctx)
	}
	if err == nil && u.journal.ComfyUI {
		err = u.comfyUIError(ctx)
	}
	return err
}

// tailnetError is nil if the agent is connected to its network. A ready agent without a tailnet
// check counts as connected: it either uses the loopback network, or is an older release that
// could not start without joining the tailnet.
func (u *upgrader) tailnetError(ctx context.Context) error {
	report, err := healthReport(ctx, u.stateDir)
	if err != nil {
		return err
	}
	for _, c := range report.Checks {
		if c.Name == life.TailnetCheck {
			if c.OK {
				return nil
			}
			return errors.New(c.Detail)
		}
	}
	if !report.Ready {
		return systemd.ErrStarting
	}
	return nil
}

// comfyUIError is nil if at least one of this machine's ComfyUI processes responds.
func (u *upgrader) comfyUIError(ctx context.Context) error {
	report, err := healthReport(ctx, u.stateDir)
	if err != nil {
		return err
	}
	for _, c := range report.Checks {
		if c.Name == reports.NameComfyUI {
			if c.OK {
				return nil
			}
			return errors.New(c.Detail)
		}
	}
	return systemd.ErrStarting
}

// healthReport reads the running agent's health checks, which every release serves on loopback.
func healthReport(ctx context.Context, stateDir string) (report life.Report, err error) {
	root, err := os.OpenRoot(stateDir) // The service's user could link these files to root's secrets.
	if err != nil {
		return report, err
	}
	address, errAddress := root.ReadFile(site.AddressFile)
	token, errToken := root.ReadFile(site.TokenFile)
	if err := errors.Join(errAddress, errToken, root.Close()); err != nil {
		return report, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+strings.TrimSpace(string(address))+"/healthz", http.NoBody)
	if err != nil {
		return report, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := (&http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return report, err
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return report, fmt.Errorf("could not read the agent's health report: %w", err)
	}
	err = decode("the agent's health report", raw, &report)
	return report, err
}
