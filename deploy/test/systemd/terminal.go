//go:build linux && real

package systemd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// Reply is a line that is typed once a text has appeared.
type Reply struct{ After, Line string }

// Interrupt is Ctrl+C, as a Reply's line.
const Interrupt = "\x03"

// Converse runs a script at a terminal. Each reply's text must appear, in order.
func (m *Machine) Converse(t testing.TB, script string, replies ...Reply) Result {
	t.Helper()
	m.mu.Lock()
	session, err := m.client.NewSession()
	m.mu.Unlock()
	must(t, err)
	keyboard, err := session.StdinPipe()
	must(t, err)
	var screen syncBuffer
	session.Stdout = &screen
	must(t, errors.Join(session.RequestPty("dumb", 50, 200, nil), session.Start("exec bash -ec "+Quote(script))))
	done := make(chan error, 1)
	go func() { done <- session.Wait() }()

	read, tick, timeout := 0, time.Tick(50*time.Millisecond), time.After(3*commandTimeout) // It may build two binaries.
	for {
		select {
		case <-tick:
			if text := screen.String(); len(replies) > 0 && strings.Contains(text[read:], replies[0].After) {
				_, err := fmt.Fprintln(keyboard, replies[0].Line)
				must(t, err)
				read, replies = len(text), replies[1:]
			}
		case <-timeout:
			t.Fatalf("%s is still running:\n%s", script, screen.String())
		case err := <-done:
			result := Result{Output: strings.ReplaceAll(screen.String(), "\r", "")}
			if len(replies) > 0 {
				t.Fatalf("%s never showed %q:\n%s", script, replies[0].After, result.Output)
			}
			if exit, ok := errors.AsType[*ssh.ExitError](err); ok {
				result.Code, err = exit.ExitStatus(), nil
			}
			must(t, err)
			return result
		}
	}
}
