package upgrade

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/site"
)

// serveHealth starts a mock agent for stateDir that returns a fixed health report.
func serveHealth(t *testing.T, stateDir, report string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, err := io.WriteString(w, report); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	if err := errors.Join(
		os.WriteFile(filepath.Join(stateDir, site.TokenFile), []byte("token"), 0o600),
		os.WriteFile(filepath.Join(stateDir, site.AddressFile), []byte(server.Listener.Addr().String()), 0o600),
	); err != nil {
		t.Fatal(err)
	}
}

func TestTrialRequiresTheTailnetIfItWorkedBefore(t *testing.T) {
	const (
		online  = `{"ready":true,"checks":[{"name":"tailnet","ok":true}]}`
		offline = `{"ready":true,"degraded":["tailnet"],"checks":[{"name":"tailnet","ok":false,"detail":"no control server"}]}`
		noCheck = `{"ready":true,"checks":[{"name":"commit","ok":true}]}`
		opening = `{"ready":false,"checks":[{"name":"opening","ok":false}]}`
	)
	for name, tc := range map[string]struct {
		before, after string
		passes        bool
	}{
		"stays connected":                {online, online, true},
		"loses the tailnet":              {online, offline, false},
		"already offline":                {offline, offline, true},
		"older release, stays connected": {noCheck, online, true},
		"older release, loses it":        {noCheck, offline, false},
		"older release, never joined":    {opening, offline, true},
		"loopback network":               {noCheck, noCheck, true},
	} {
		t.Run(name, func(t *testing.T) {
			u := &upgrader{stateDir: t.TempDir()}
			serveHealth(t, u.stateDir, tc.before)
			u.recordWorking(t.Context(), false)
			serveHealth(t, u.stateDir, tc.after)
			if err := u.trialError(t.Context()); (err == nil) != tc.passes {
				t.Errorf("trialError = %v, want passing = %t", err, tc.passes)
			}
		})
	}
}

func TestUnreadableReportsAreExplained(t *testing.T) {
	staged := filepath.Join(t.TempDir(), "staged")
	if err := os.WriteFile(staged, []byte("#!/bin/sh\nprintf %s \"$REPORT\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for report, cause := range map[string]string{
		"":       "not valid JSON: it is empty",
		"<html>": "not valid JSON at line 1, column 1: ",
		"[]":     "expected a JSON object",
	} {
		u := &upgrader{stateDir: t.TempDir(), staged: staged, environ: []string{"REPORT=" + report}}
		u.unit = &systemd.Unit{User: strconv.Itoa(os.Geteuid())}
		serveHealth(t, u.stateDir, report)
		_, errHealth := healthReport(t.Context(), u.stateDir)
		_, errStep := u.step(t.Context(), StepInspect)
		for source, err := range map[string]error{"the agent's health report": errHealth, "the new version's report": errStep} {
			if want := "could not read " + source + ": " + cause; err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("report %q: got %v, want %q", report, err, want)
			}
		}
	}
}
