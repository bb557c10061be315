package frontends

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/frontend"
)

// offline returns the settings of a server whose default is 2.1.0, and which only finds the wheels that publish adds.
func offline(t *testing.T, versions ...string) frontend.Config {
	t.Setenv("PATH", t.TempDir()) // without pip
	cfg := frontend.Config{Version: "2.1.0", Dir: t.TempDir(), Search: []string{t.TempDir()}, Logger: slog.New(slog.DiscardHandler)}
	for _, version := range versions {
		publish(t, cfg, version)
	}
	return cfg
}

func wheelName(version string) string {
	return "comfyui_frontend_package-" + version + "-py3-none-any.whl"
}

func publish(t *testing.T, cfg frontend.Config, version string) {
	var wheel bytes.Buffer
	archive := zip.NewWriter(&wheel)
	for _, name := range []string{"index.html", "assets/" + version + "-AbCd1234.js", version + ".js"} {
		if _, err := archive.Create("comfyui_frontend_package/static/" + name); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(archive.Close(), os.WriteFile(filepath.Join(cfg.Search[0], wheelName(version)), wheel.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, cfg frontend.Config, fixed bool) *Switcher {
	t.Helper()
	s, err := Open(t.Context(), cfg, fixed)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// follow runs a switcher in the background until the test ends.
func follow(t *testing.T, s *Switcher, chosen string, behind error) {
	go func() {
		if err := s.Run(t.Context(), func() string { return chosen }, func(context.Context) error { return behind }); err != nil {
			t.Error(err)
		}
	}()
}

func expectAfter(t *testing.T, wait time.Duration, s *Switcher, served, missing string) {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	if s.Files.Version() != served || s.Missing() != missing {
		t.Fatalf("serving %s and missing %q, want %s and %q", s.Files.Version(), s.Missing(), served, missing)
	}
}

func TestChoiceIsRetriedAndSurvivesARestart(t *testing.T) {
	cfg := offline(t, "2.1.0")
	synctest.Test(t, func(t *testing.T) {
		s := open(t, cfg, false)
		follow(t, s, "2.2.0", nil)
		expectAfter(t, time.Minute, s, "2.1.0", "2.2.0")
		publish(t, cfg, "2.2.0")
		expectAfter(t, retryAfter, s, "2.2.0", "")
		for name, want := range map[string]bool{"2.2.0.js": true, "2.1.0.js": false, "assets/2.1.0-AbCd1234.js": true} {
			if _, got := s.Files.Lookup(name); got != want {
				t.Errorf("%s is served: %v", name, got)
			}
		}

		restarted := open(t, cfg, false)
		follow(t, restarted, "", errors.New("still replaying the log"))
		expectAfter(t, time.Minute, restarted, "2.2.0", "")

		fixed := open(t, cfg, true)
		follow(t, fixed, "2.2.0", nil)
		expectAfter(t, time.Minute, fixed, "2.1.0", "")
		if fixed.Prepare(t.Context(), "mello", "2.2.0") == nil {
			t.Error("a fixed frontend accepted another version")
		}
	})
}

func TestUpgradedServerKeepsServingWithoutInternetAccess(t *testing.T) {
	cfg := offline(t, "2.0.9", "2.0.10", "3.0.0")
	earlier := cfg
	for _, earlier.Version = range []string{"2.0.9", "2.0.10", "3.0.0"} {
		open(t, earlier, true)
	}
	if _, err := Open(t.Context(), cfg, true); err == nil {
		t.Error("an explicit version was replaced by another")
	}
	synctest.Test(t, func(t *testing.T) {
		s := open(t, cfg, false)
		follow(t, s, "", nil)
		expectAfter(t, time.Minute, s, "2.0.10", "")
		publish(t, cfg, "2.1.0")
		expectAfter(t, retryAfter, s, "2.1.0", "")
	})
}

func TestPrepareExplainsFailuresAndSwitchesNothing(t *testing.T) {
	index := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, err := fmt.Fprintf(w, `<a href="%s#sha256=%064d">`, wheelName("2.3.0"), 0); err != nil {
			t.Error(err)
		}
	}))
	defer index.Close()
	cfg := offline(t, "2.1.0", "2.2.0")
	cfg.Index = index.URL
	s := open(t, cfg, false)
	for version, want := range map[string]string{"2.2.0": "<nil>", "2.3.0": "couldn't download and verify", "2.4.0": "doesn't exist"} {
		if err := s.Prepare(t.Context(), "mello", version); !strings.Contains(fmt.Sprint(err), want) || s.Files.Version() != "2.1.0" {
			t.Errorf("%s: %v, serving %s", version, err, s.Files.Version())
		}
	}
}
