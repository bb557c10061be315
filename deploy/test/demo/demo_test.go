//go:build e2e

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// patience is a deadline that only a hang can reach.
const patience = 8 * time.Minute

// A session is a running demo, whose keys and output are pipes.
type session struct {
	t    *testing.T
	keys *os.File
	text *os.File
	scan *bufio.Scanner

	ended  chan struct{} // closed when run has returned result and err
	result tally
	err    error
}

// startDemo runs a demo with tiny videos, and checks at the end of the test that it has left no files.
func startDemo(t *testing.T) *session {
	t.Helper()
	cfg := config{agent: e2e.Binary(t), length: time.Hour, timeout: patience, pace: pace{render: time.Second, think: 10 * time.Second, width: 64, height: 36}}
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	t.Setenv("PATH", temp) // Without ffmpeg, no CPU time goes into thumbnails.
	in, keys, inErr := os.Pipe()
	text, out, outErr := os.Pipe()
	ctx, quit := context.WithCancel(t.Context())
	t.Cleanup(quit)
	screen, err := openConsole(in, out, quit)
	if err := errors.Join(inErr, outErr, err); err != nil {
		t.Fatal(err)
	}
	s := &session{t: t, keys: keys, text: text, scan: bufio.NewScanner(text), ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		s.result, s.err = run(ctx, cfg, screen)
		s.err = errors.Join(s.err, out.Close())
	}()
	t.Cleanup(func() {
		<-s.ended
		if err := errors.Join(s.err, keys.Close(), in.Close(), text.Close()); err != nil {
			t.Error(err)
		}
		if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
			t.Errorf("the demo left %v behind: %v", left, err)
		}
	})
	return s
}

// expect reads the output up to a line that matches a pattern, and returns the match and its groups.
func (s *session) expect(pattern string) []string {
	s.t.Helper()
	if err := s.text.SetReadDeadline(time.Now().Add(patience)); err != nil {
		s.t.Fatal(err)
	}
	for wanted := regexp.MustCompile(pattern); s.scan.Scan(); {
		s.t.Log(s.scan.Text())
		if match := wanted.FindStringSubmatch(s.scan.Text()); match != nil {
			return match
		}
	}
	s.t.Fatalf("the demo never printed %q: %v", pattern, s.scan.Err())
	return nil
}

// press sends a key, then calls expect.
func (s *session) press(key, pattern string) []string {
	s.t.Helper()
	if _, err := s.keys.WriteString(key); err != nil {
		s.t.Fatal(err)
	}
	return s.expect(pattern)
}

func TestDemoLosesNoJobWhenTheLeaderAndAGPUAreKilled(t *testing.T) {
	s := startDemo(t)
	s.expect("SIMULATED")
	gateway := s.expect(`sign in at (\S+)/login`)[1]
	admin := &e2e.Client{Base: gateway + "/admin", User: "admin", Pass: s.expect(`password (\S+)`)[1]}
	get := func(path string, response any) bool { // A busy gateway may answer 503.
		code, _, body, err := admin.Do("GET", path, nil)
		return err == nil && code == 200 && json.Unmarshal(body, response) == nil
	}
	waitFor := func(what string, condition func(status.View) bool) {
		t.Helper()
		e2e.Until(t, patience, what, func() bool {
			var view status.View
			return get("/api/status", &view) && condition(view)
		})
	}
	waitFor("a hand is raised in the simulated course", func(view status.View) bool {
		raised := slices.ContainsFunc(view.People, func(p status.Person) bool { return p.Hand != 0 })
		return raised && view.Head.Course != nil && view.Head.Course.Title == courseTitle
	})
	e2e.Until(t, patience, "a take is shared", func() bool {
		var list struct{ Shares []struct{} }
		return get("/api/shares", &list) && len(list.Shares) > 0
	})

	for busy := false; !busy; { // A job can end just before the key arrives.
		s.press("r", "Restarted|All five")
		waitFor("jobs are running and waiting", func(view status.View) bool { return view.Counts.Running > 0 && view.Counts.Waiting > 0 })
		busy = s.press("g", `Stopped gpu-\d( during)?`)[1] != ""
	}
	killed := s.press("l", `Stopped the leader, (server-[23])`)[1]
	s.press("l", killed+" is already stopped")
	done := -1
	waitFor("a job finishes under a new leader", func(view status.View) bool {
		if done < 0 && view.Head.Leader != "" && view.Head.Leader != killed {
			done = view.Counts.Done
		}
		return done >= 0 && view.Counts.Done > done
	})
	link := s.press("n", `Participant +(\S+)`)[1]
	if code, _, _, err := (&e2e.Client{Base: link}).Do("GET", "", nil); err != nil || code != 200 || !strings.HasPrefix(link, gateway) {
		t.Errorf("with the leader stopped, the link %s answers %d: %v", link, code, err)
	}

	s.press("f", "data has been deleted")
	<-s.ended
	if r := s.result; r.accepted < classSize || r.failed == 0 || r.finished+r.failed != r.accepted || r.unscripted != 0 {
		t.Errorf("got %q, want every job to finish once or fail as scripted", r)
	}
	address, err := url.Parse(gateway)
	if err != nil {
		t.Fatal(err)
	}
	if conn, err := net.Dial("tcp", address.Host); err == nil {
		t.Error("the gateway is still running", conn.Close())
	}
}

func TestDemoLeavesNothingAfterCtrlCDuringStartUp(t *testing.T) {
	s := startDemo(t)
	s.expect("Starting three servers")
	s.press("\x03", "data has been deleted")
}
