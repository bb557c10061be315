//go:build linux && real

package systemd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// commandTimeout is only reached by a command that hangs.
const commandTimeout = 15 * time.Minute

// Result is the outcome of a command.
type Result struct {
	Stdout string
	Output string // standard output and standard error
	Code   int    // -1 if the command did not finish, for example because of a power cut
}

// Err returns nil if the command succeeded.
func (r Result) Err() error {
	if r.Code == 0 {
		return nil
	}
	return fmt.Errorf("exit code %d: %s", r.Code, r.Output)
}

// Run runs a script as root in `bash -e`, and returns its standard output. The script must succeed.
func (m *Machine) Run(t testing.TB, script string) string {
	t.Helper()
	result := m.Try(script)
	if err := result.Err(); err != nil {
		t.Fatalf("%s# %s\n%v", m.Name, script, err)
	}
	return strings.TrimSpace(result.Stdout)
}

// Try is like Run, but the script may fail.
func (m *Machine) Try(script string) Result { return m.try(script, nil, commandTimeout) }

// WriteFile creates or replaces a file, and creates its folder if necessary.
func (m *Machine) WriteFile(t testing.TB, path, content string, mode os.FileMode) {
	t.Helper()
	script := fmt.Sprintf("install -D -m %o /dev/stdin %s", mode, Quote(path))
	if err := m.try(script, strings.NewReader(content), commandTimeout).Err(); err != nil {
		t.Fatalf("write %s on %s: %v", path, m.Name, err)
	}
}

// CopyIn copies a file of the host to the machine, with the same mode.
func (m *Machine) CopyIn(t testing.TB, from, to string) {
	t.Helper()
	info, err := os.Stat(from)
	must(t, err)
	m.WriteFile(t, to, readFile(t, from), info.Mode().Perm())
}

// Quote makes a text one word of a shell script.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

func (m *Machine) try(script string, input io.Reader, timeout time.Duration) Result {
	m.mu.Lock()
	client := m.client
	m.mu.Unlock()
	if client == nil {
		return Result{Code: -1, Output: m.Name + " is off"}
	}
	var stdout, both syncBuffer
	done := make(chan error, 1)
	go func() {
		session, err := client.NewSession()
		if err != nil {
			done <- err
			return
		}
		session.Stdin, session.Stdout, session.Stderr = input, io.MultiWriter(&stdout, &both), &both
		done <- session.Run("exec bash -ec " + Quote(script))
	}()
	var err error
	select {
	case err = <-done:
	case <-time.After(timeout):
		err = fmt.Errorf("still running after %s", timeout)
	}
	result := Result{Stdout: stdout.String(), Output: both.String()}
	if exit, ok := errors.AsType[*ssh.ExitError](err); ok {
		result.Code = exit.ExitStatus()
	} else if err != nil {
		result.Code, result.Output = -1, result.Output+err.Error()
	}
	return result
}

func (m *Machine) connect() error {
	address := m.IP + ":22"
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return err
	}
	key := m.network.sshKey
	config := &ssh.ClientConfig{User: "root", Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: ssh.FixedHostKey(key.PublicKey())}
	session, channels, requests, err := ssh.NewClientConn(conn, address, config)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.client = ssh.NewClient(session, channels, requests)
	return nil
}

func (m *Machine) disconnect() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.client != nil {
		_ = m.client.Close() // the other end has gone
		m.client = nil
	}
}

type syncBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}

// Until calls check until it returns nil. After the timeout, it fails the test with the last error.
func Until(t testing.TB, timeout time.Duration, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s until %s: %v", timeout, what, err)
		}
		<-time.After(500 * time.Millisecond) // most checks start a process
	}
}
