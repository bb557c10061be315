//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// screen is a terminal, and what stands on it.
type screen struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}
func (s *screen) String() string { s.mu.Lock(); defer s.mu.Unlock(); return s.text.String() }

func newScreen(t *testing.T) (*screen, *os.File) {
	t.Helper()
	near, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(int(near.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(near.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	far, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	s := &screen{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		buf := make([]byte, 4096)
		for {
			n, err := near.Read(buf)
			_, _ = s.Write(buf[:n])
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() { far.Close(); near.Close(); <-done })
	return s, far
}

// enters opens a sign-in link as a person does, twice: it works once.
func enters(t *testing.T, a *e2e.Agent, link, home string) {
	t.Helper()
	_, text, ok := strings.Cut(link, "/login?link=")
	if !ok {
		t.Fatalf("%q is no sign-in link", link)
	}
	for i, want := range []int{303, 401} {
		resp, err := visitor(t).PostForm(a.URL+"/login", url.Values{"link": {text}})
		if got := statusOf(t, resp, err); got != want || i == 0 && !strings.HasPrefix(resp.Header.Get("Location"), home) {
			t.Errorf("try %d of %.40s: %d to %q, want %d to %s", i+1, link, got, resp.Header.Get("Location"), want, home)
		}
	}
}

// TestWelcomeOnATerminal: who starts a workshop there is told links that work once.
func TestWelcomeOnATerminal(t *testing.T) {
	s, tty := newScreen(t)
	a := e2e.Start(t, e2e.Options{Screen: tty})
	var links []string
	e2e.Until(t, time.Minute, "the terminal shows how to sign in", func() bool {
		links = regexp.MustCompile(`http\S+(?:login\?link=|#once=)\S+`).FindAllString(s.String(), -1)
		return len(links) == 3 && strings.Contains(s.String(), "ComfyUI  ")
	})
	enters(t, a, links[0], "/user001/")
	enters(t, a, links[1], "/admin/")
	if strings.Contains(s.String(), "secret") || strings.Contains(a.Output(), "once=") || strings.Contains(a.Output(), "link=") {
		t.Errorf("the terminal:\n%s\nthe log:\n%s", s, a.Output())
	}
	page, once, _ := strings.Cut(links[2], "#once=")
	for i, want := range []int{200, 401} {
		c := &e2e.Client{Base: strings.TrimSuffix(page, "/")}
		if got, _, raw, err := c.Do("POST", "/api/tab", nil, "Authorization", "Bearer "+once); got != want || err != nil {
			t.Errorf("the node's own page, try %d: %d %s %v", i+1, got, raw, err)
		}
	}
}

// TestWelcomeInAJournal: what is written down for others to read lets nobody in,
// and the commands in it work as they stand there.
func TestWelcomeInAJournal(t *testing.T) {
	dir := t.TempDir() + "/it's a workshop"
	a := e2e.Start(t, e2e.Options{StateDir: dir})
	a.WaitForOutput(t, "Check the status: ") // the last line of the welcome
	token, err := os.ReadFile(dir + "/token")
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{strings.TrimSpace(string(token)), "secret-", "once=", "link="} {
		if strings.Contains(a.Output(), secret) {
			t.Errorf("the journal has %q:\n%s", secret, a.Output())
		}
	}
	commands := regexp.MustCompile(`Get a sign-in link: (.*)`).FindAllStringSubmatch(a.Output(), -1)
	if len(commands) != 2 {
		t.Fatalf("%d commands in\n%s", len(commands), a.Output())
	}
	for i, home := range []string{"/user001/", "/admin/"} {
		out, err := exec.Command("sh", "-c", commands[i][1]).Output()
		if err != nil {
			t.Fatalf("%s: %v", commands[i][1], err)
		}
		enters(t, a, strings.TrimSpace(string(out)), home)
	}
}
