//go:build compat

package compat

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// serviceAddress is the environment key that tells the stand-in for systemctl where its service is.
const serviceAddress = "COMPAT_SERVICE"

// actAsSystemctl forwards the command line to a service, if this binary was started as systemctl
// or journalctl.
func actAsSystemctl() {
	program := filepath.Base(os.Args[0])
	if program != "systemctl" && program != "journalctl" {
		return
	}
	resp, err := http.Post(os.Getenv(serviceAddress), "text/plain", strings.NewReader(program+" "+os.Args[1]))
	if err == nil {
		_, err = io.Copy(os.Stdout, resp.Body)
	}
	if err != nil || resp.StatusCode != http.StatusOK {
		os.Exit(1)
	}
	os.Exit(0)
}

// transcript collects the output of the agent, the upgrade command and systemctl.
type transcript struct {
	mu      sync.Mutex
	text    bytes.Buffer
	awaited string
	from    int
	seen    chan struct{} // closed by Write
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Write(p)
	if s.awaited != "" && bytes.Contains(s.text.Bytes()[s.from:], []byte(s.awaited)) {
		s.awaited = ""
		close(s.seen)
	}
	return len(p), nil
}

// await returns a channel that is closed when a text is next written.
func (s *transcript) await(text string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaited, s.from, s.seen = text, s.text.Len(), make(chan struct{})
	return s.seen
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// process is a program in a process group of its own.
type process struct {
	cmd    *exec.Cmd
	output transcript
	exited chan struct{}
}

func launch(cmd *exec.Cmd, log io.Writer) (*process, error) {
	p := &process{cmd: cmd, exited: make(chan struct{})}
	cmd.Stdout = io.MultiWriter(&p.output, log)
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = cmd.Wait() // callers read the exit code
		close(p.exited)
	}()
	return p, nil
}

func (p *process) running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// end signals the process and its children, and waits for it to exit.
func (p *process) end(signal syscall.Signal) {
	if p.running() {
		_ = syscall.Kill(-p.cmd.Process.Pid, signal) // it may have just exited
		<-p.exited
	}
}

// awaitChildren waits for the rest of a killed process group, since a child keeps its file locks
// until it has exited. The deadline is for containers in which nothing reaps orphans.
func (p *process) awaitChildren() {
	deadline := time.Now().Add(30 * time.Second)
	for syscall.Kill(-p.cmd.Process.Pid, 0) == nil && time.Now().Before(deadline) {
		<-time.After(10 * time.Millisecond)
	}
}

// service stands in for systemd, so that upgrades can be tested without root. It runs the command
// line of a unit file, and never restarts it. deploy/test/systemd tests the real thing.
type service struct {
	unit   string
	env    []string // of the agent
	client []string // of a program that calls systemctl
	url    string
	log    transcript

	mu    sync.Mutex
	agent *process
	epoch int // counts power cuts, so that requests from before one are ignored
}

var healthPoll = regexp.MustCompile(`(?m)^.*/healthz.*\n`)

func newService(t *testing.T, root string, env []string) *service {
	s := &service{unit: filepath.Join(root, "etc/systemd/system/comfyume.service"), env: env}
	server := httptest.NewServer(http.HandlerFunc(s.serve))
	t.Cleanup(func() {
		s.current().end(syscall.SIGKILL)
		server.Close()
		s.current().end(syscall.SIGKILL)
		if t.Failed() {
			t.Logf("the machine's log:\n%s", healthPoll.ReplaceAllString(s.log.String(), ""))
		}
	})
	self, err := os.Executable()
	must(t, err)
	tools := filepath.Join(root, "tools")
	must(t, os.MkdirAll(tools, 0o700))
	for _, name := range []string{"systemctl", "journalctl"} {
		must(t, os.Symlink(self, filepath.Join(tools, name)))
	}
	s.client, s.url = append(privateEnvironment(root), "PATH="+tools), server.URL
	return s
}

func (s *service) current() *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.agent
}

// powerCut kills a command and the agent, including one that the command had just asked for.
func (s *service) powerCut(command *process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.epoch++
	for _, p := range []*process{command, s.agent} {
		if p.running() {
			_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // it may have just exited
		}
	}
	command.end(syscall.SIGKILL)
	s.agent.end(syscall.SIGKILL)
	command.awaitChildren()
}

// environment is for a program that calls systemctl before the next power cut.
func (s *service) environment() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(slices.Clone(s.client), fmt.Sprintf("%s=%s/%d", serviceAddress, s.url, s.epoch))
}

var execStart = regexp.MustCompile(`(?m)^ExecStart=(.*)$`)

func (s *service) start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.startLocked()
}

func (s *service) startLocked() error {
	unit, err := os.ReadFile(s.unit)
	if err != nil || s.agent.running() {
		return err
	}
	words := strings.Fields(execStart.FindStringSubmatch(strings.ReplaceAll(string(unit), "\\\n", ""))[1])
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = s.env
	s.agent, err = launch(cmd, &s.log)
	return err
}

func (s *service) serve(w http.ResponseWriter, r *http.Request) {
	request, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || r.URL.Path != fmt.Sprint("/", s.epoch) {
		return // the caller was killed
	}
	agent := s.agent
	switch line := string(request); line {
	case "systemctl show":
		if agent.running() {
			_, err = fmt.Fprintf(w, "ActiveState=active\nMainPID=%d\n", agent.cmd.Process.Pid)
		} else {
			_, err = io.WriteString(w, "ActiveState=failed\nResult=exit-code\nMainPID=0\n")
		}
	case "systemctl stop":
		s.mu.Unlock() // the power may be cut meanwhile
		agent.end(syscall.SIGTERM)
		s.mu.Lock()
	case "systemctl start":
		err = s.startLocked()
	case "systemctl daemon-reload", "systemctl reset-failed":
		_, err = fmt.Fprintln(&s.log, line)
	case "journalctl --unit=comfyume.service":
		_, err = fmt.Fprintf(w, "%s\ncomfyume.service: Failed with result 'exit-code'.\n", &agent.output)
	default:
		err = fmt.Errorf("unexpected command %q", line)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}
