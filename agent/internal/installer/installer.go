// Package installer sets the agent up as a service: under systemd on Linux, and as a launchd job on
// macOS. It checks everything before it changes anything. Running it again applies only what
// differs, and restores the previous settings if a working service fails with the new ones. Secrets
// are written to the secrets file and nowhere else.
package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/cluster"
)

// Installer is one run of the install command.
type Installer struct {
	System  systemd.Manager   // runs every program, and locates the system's files
	Binary  string            // the agent to install
	Flags   map[string]string // settings from the command line; an empty value removes one
	Environ []string          // the caller's environment, for secrets and settings
	User    string            // OS user of the service; "" keeps or chooses one
	Memory  string            // memory limit; "" keeps or chooses one
	Reset   bool              // discard the installed flags, except --state-dir
	// BehindProxy moves the gateway to a loopback port, and leaves HTTPS to a reverse proxy.
	BehindProxy bool
	// AbandonFiles confirms the number of files that are given up with a backup bucket.
	AbandonFiles int
	// AskSecret prompts for a secret without showing it. Nil if there is no terminal.
	AskSecret func(prompt string) (string, error)
	Progress  io.Writer

	answers       map[string]string                          // the secrets that a Guide asked for, by variable; nil without one
	whileStarting func(ctx context.Context, stateDir string) // optional; runs beside the wait for the service

	restoredFolders []string // hold only this workshop's files, and are given to the service's user with their content
}

// Result describes a service that is running and healthy.
type Result struct {
	Config  config.Config
	Binary  string
	Changed bool
}

func (in *Installer) say(format string, args ...any) {
	_, _ = fmt.Fprintf(in.Progress, format+"\n", args...) // A closed terminal must not stop an installation halfway.
}

// refuse returns the error of a check. The command exits with a usage error for it.
func refuse(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}

// file is a small file that the installer owns. Nil content means that it must not exist.
type file struct {
	path    string
	content []byte
	mode    fs.FileMode
}

// writeFiles brings files into the wanted state, and returns the previous state of those that changed.
func (in *Installer) writeFiles(files []file) (previous []file, err error) {
	for _, f := range files {
		path := in.System.Path(f.path)
		old, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return previous, err
		}
		changed, verb := old != nil, "Removed"
		switch {
		case f.content != nil:
			verb = "Wrote"
			if err = makeFolder(filepath.Dir(path)); err == nil {
				changed, err = systemd.WriteFile(path, f.content, f.mode)
			}
		case changed:
			err = os.Remove(path)
		default:
			continue
		}
		if err != nil {
			return previous, err
		}
		if changed {
			previous = append(previous, file{f.path, old, f.mode})
			in.say("%s %s", verb, f.path)
		}
	}
	return previous, nil
}

// makeFolder creates a folder and its missing parents, readable by everyone whatever the umask is.
func makeFolder(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeFolder(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o755); err != nil {
		return err
	}
	return os.Chmod(path, 0o755) //nolint:gosec // It holds nothing secret that isn't protected itself.
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// modifiedSince reports whether any of the files was changed after a time.
func modifiedSince(t time.Time, paths ...string) bool {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(t) {
			return true
		}
	}
	return false
}

const (
	// startTimeout allows for downloading the frontend, or for opening a sign-in link.
	startTimeout = 10 * time.Minute
	// problemTimeout is how long the agent may report one and the same problem.
	problemTimeout = time.Minute
)

// waitUntilReady calls wait with a context that ends when waiting is unlikely to help, and reports
// each reason for waiting.
func (in *Installer) waitUntilReady(ctx context.Context, wait func(context.Context, func(reason error)) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	giveUp := time.AfterFunc(startTimeout, cancel)
	defer giveUp.Stop()
	in.say("Waiting for the agent to start. The first start can take a few minutes.")
	return wait(ctx, func(reason error) {
		giveUp.Stop()
		if errors.Is(reason, systemd.ErrStarting) {
			return
		}
		in.say("  %v", reason)
		if !errors.Is(reason, systemd.ErrSignIn) {
			giveUp.Reset(problemTimeout)
		}
	})
}
