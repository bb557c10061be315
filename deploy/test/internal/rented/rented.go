// Package rented connects agents under test to a mock Verda account whose instances are agent processes.
package rented

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// Account is a mock account on a loopback port.
type Account struct {
	*verdamock.Mock
	// Env holds the settings that connect a server to the account.
	Env []string
	// URL is the address of its API, and Dir holds the machines' state folders.
	URL, Dir string

	t       testing.TB
	binary  string
	comfyUI []string

	mu         sync.Mutex
	machines   map[string]*machine // by instance id; nil once the test has ended
	stalls     bool                // instances that boot now start no agent
	mountError string              // what mounting the shared volume prints; "" if it succeeds

	replicaFault atomic.Pointer[replicaFault] // read while the mock is locked
}

type replicaFault struct{ status, log string }

type machine struct {
	cmd    *exec.Cmd
	output bytes.Buffer
}

// NewAccount returns an account with a balance of 100 EUR. Its instances boot in a moment and run an
// agent with the flags of their startup script, except that comfyUI replaces those that install ComfyUI
// and mount the shared volume. Without comfyUI they start no agent. The rest of the script needs a
// whole machine, and is not run.
func NewAccount(t testing.TB, comfyUI ...string) *Account {
	t.Helper()
	a := &Account{t: t, binary: e2e.Binary(t), Dir: readableTempDir(t), comfyUI: comfyUI, machines: map[string]*machine{}}
	t.Cleanup(a.close)
	a.Mock = verdamock.New(verdamock.Config{
		Balance: 100, BootTime: 200 * time.Millisecond, OnBoot: a.boot, OnEnd: a.end, StopTime: time.Second,
		OnReplica: a.scale, ReplicaOutcome: a.replicaOutcome,
	})
	a.URL = a.Serve(t)
	a.Env = []string{
		"COMFYUME_VERDA_URL=" + a.URL,
		"COMFYUME_VERDA_CLIENT_ID=" + verdamock.ClientID,
		"COMFYUME_VERDA_CLIENT_SECRET=" + verdamock.ClientSecret,
	}
	return a
}

// readableTempDir is open to every user, because an agent that runs as root starts ComfyUI as another one.
func readableTempDir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	return dir
}

var (
	flagsLine = regexp.MustCompile(`(?m)^flags=\(.*\)$`)
	keyLine   = regexp.MustCompile(`(?m)^COMFYUME_TS_AUTHKEY=.+$`)
)

// scriptFlags lets bash read the agent's flags from a startup script.
func scriptFlags(script, stateDir string) ([]string, error) {
	line := flagsLine.FindString(script)
	if line == "" {
		return nil, errors.New("the startup script sets no flags")
	}
	out, err := exec.Command("bash", "-c", "state=$1\n"+line+"\n"+`printf '%s\n' "${flags[@]}"`, "bash", stateDir).Output()
	if err != nil {
		return nil, fmt.Errorf("read the startup script's flags: %w", err)
	}
	return slices.DeleteFunc(strings.Split(strings.TrimSpace(string(out)), "\n"), func(flag string) bool {
		return strings.HasPrefix(flag, "--comfyui-version=") || strings.HasPrefix(flag, "--share=")
	}), nil
}

func (a *Account) boot(in verdamock.Instance) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if strings.Contains(in.Script, verdamock.ClientSecret) {
		a.t.Error("the startup script contains the Verda secret")
	}
	if a.machines == nil || len(a.comfyUI) == 0 || a.stalls {
		return
	}
	stateDir := filepath.Join(a.Dir, in.Hostname)
	flags, err := scriptFlags(in.Script, stateDir)
	if a.mountError != "" && strings.Contains(in.Script, "mount -t nfs") {
		log := []byte("== share\n" + a.mountError + "\n== failed\n")
		err = errors.Join(err, os.MkdirAll(stateDir, 0o700), os.WriteFile(filepath.Join(stateDir, "prepare.log"), log, 0o600))
	}
	if err != nil {
		a.t.Error(err)
		return
	}
	a.start(in.ID, flags, keyLine.FindAllString(in.Script, 1))
}

var networkFlag = regexp.MustCompile(`--(network|loopback-dir|control-url)=[^\s']+`)

// scale runs a replica's agent with its environment, and the network that its start command names.
func (a *Account) scale(_ string, r verdamock.Replica) {
	if r.State != "running" {
		a.end(verdamock.Instance{ID: r.ID})
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.machines == nil || len(a.comfyUI) == 0 || r.Command == nil {
		return
	}
	// The script needs a whole container, so it is only unpacked.
	unpack := exec.Command("bash", "-c", "base64 -d | gzip -d")
	unpack.Stdin = strings.NewReader(strings.Join(r.Command[4:], ""))
	script, err := unpack.Output()
	network := networkFlag.FindAllString(string(script), -1)
	if err != nil || network == nil {
		a.t.Errorf("the start command names no test network: %v", err)
		return
	}
	name := "comfyume-replica"
	for _, variable := range r.Env {
		if value, ok := strings.CutPrefix(variable, "WORKSHOP_REPLICA_NAME="); ok {
			name = value
		}
	}
	name += "-" + r.ID[len(r.ID)-8:]
	flags := []string{"run", "--roles=gpu", "--hostname=" + name, "--state-dir=" + filepath.Join(a.Dir, name), "--probe-listen=" + e2e.FreeAddr(a.t)}
	a.start(r.ID, append(flags, network...), r.Env)
}

// start requires a.mu.
func (a *Account) start(id string, flags, env []string) {
	m := &machine{cmd: exec.Command(a.binary, slices.Concat(flags, a.comfyUI, []string{"--site-listen", e2e.FreeAddr(a.t)})...)}
	m.cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "COMFYUME_") })
	m.cmd.Env = append(m.cmd.Env, env...)
	m.cmd.Stdout, m.cmd.Stderr, m.cmd.WaitDelay = &m.output, &m.output, time.Second
	if err := m.cmd.Start(); err != nil {
		a.t.Error(err)
		return
	}
	a.machines[id] = m
}

// SetStalling decides whether instances that boot from now on never join the workshop.
func (a *Account) SetStalling(stalls bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stalls = stalls
}

// SetComfyUI replaces NewAccount's flags for instances that boot from now on.
func (a *Account) SetComfyUI(flags ...string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.comfyUI = flags
}

// FailMounts makes instances that boot from now on report that mounting the shared volume failed with a message.
func (a *Account) FailMounts(message string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mountError = message
}

// FailReplicas keeps new replicas from starting, with Verda's status and system log.
func (a *Account) FailReplicas(status, log string) { a.replicaFault.Store(&replicaFault{status, log}) }

func (a *Account) replicaOutcome(_, _ string) (status, log string) {
	if fault := a.replicaFault.Load(); fault != nil {
		return fault.status, fault.log
	}
	return "", ""
}

// end kills the agent without warning, as deleting an instance does.
func (a *Account) end(in verdamock.Instance) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m := a.machines[in.ID]; m != nil {
		_ = m.cmd.Process.Kill() // it may have exited already
	}
}

func (a *Account) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, m := range a.machines {
		_ = m.cmd.Process.Kill() // it may have exited already
		_ = m.cmd.Wait()         // which reports the kill
		if a.t.Failed() {
			a.t.Logf("a rented machine said:\n%s", &m.output)
		}
	}
	a.machines = nil
}

// RequireClean fails the test if anything that the workshop created is left, or anything else was touched.
func (a *Account) RequireClean(t testing.TB) {
	t.Helper()
	if left, violations := a.Leftovers(), a.Violations(); len(left)+len(violations) > 0 {
		t.Fatalf("left at Verda: %q; violations: %q", left, violations)
	}
}

// KillAgents kills every machine's agent. The instances keep running, and billing.
func (a *Account) KillAgents() {
	for _, in := range a.Live() {
		a.end(in)
	}
}
