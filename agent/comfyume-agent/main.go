// Command comfyume-agent runs one node of a ComfyUI workshop, and talks to the
// one that runs. Without a command it runs.
// grammar.go lists the commands and their flags.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"

	"github.com/ahelme/comfyume/agent"
	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/cluster"
)

func main() {
	agent.Main() // returns unless this is a helper process
	// Tests set main.version to imitate another release.
	if info, ok := debug.ReadBuildInfo(); ok && version == release {
		version = fullVersion(build, info.Settings)
	}
	os.Exit(command(&terminal{args: os.Args[1:], env: os.Environ(), in: os.Stdin, out: os.Stdout, err: os.Stderr}))
}

// terminal is everything a command may touch of the world outside.
type terminal struct {
	args []string
	env  []string
	in   io.Reader
	out  io.Writer // data
	err  io.Writer // talk
	json bool      // data as JSON

	systemd systemd.Manager // the zero value is this machine's
}

// getenv is a key of the environment, "" if it is not there.
func (t *terminal) getenv(key string) string {
	for _, kv := range t.env {
		if v, ok := strings.CutPrefix(kv, key+"="); ok && v != "" {
			return v
		}
	}
	return ""
}

// The exit codes; scripts rely on them.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitDegraded    = 3
	exitUnreachable = 4
	exitNoLeader    = 5
	exitNotFound    = 10
)

// exit is an error with a code of its own; text "" says nothing more.
type exit struct {
	code int
	text string
}

func (e *exit) Error() string { return e.text }

// away reports whether err means that no agent answers.
func away(err error) bool {
	e, ok := errors.AsType[*exit](err)
	return ok && e.code == exitUnreachable
}

// command parses and runs, and turns the error into a sentence and a code.
func command(t *terminal) int {
	err := dispatch(t)
	if err == nil {
		return exitOK
	}
	if text := strings.TrimSpace(err.Error()); text != "" {
		fmt.Fprintf(t.err, "comfyume-agent: %s\n", text)
	}
	if e, ok := errors.AsType[*exit](err); ok {
		return e.code
	}
	if code, ok := errors.AsType[plan.Exit](err); ok {
		return int(code)
	}
	switch cluster.CodeOf(err) {
	case cluster.NotFound:
		return exitNotFound
	case cluster.NoLeader:
		return exitNoLeader
	}
	return exitFailed
}
