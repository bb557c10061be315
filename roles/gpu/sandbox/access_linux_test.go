package sandbox_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestLandlockHidesFoldersAndLimitsWriting(t *testing.T) {
	if err := sandbox.CheckLandlock(); err != nil {
		t.Skipf("needs Landlock: %v", err)
	}
	dir := t.TempDir()
	for _, name := range []string{"install/code", "install/state/blob", "rooms/store/frame", "rooms/models/shared", "rooms/live/job/own"} {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	access := &sandbox.Access{
		Hidden: []string{dir + "/rooms", dir + "/install/state"},
		Read:   []string{dir + "/install", dir + "/rooms/models", dir + "/missing", "relative"},
		Write:  []string{dir + "/rooms/live"},
	}
	for command, allowed := range map[string]bool{
		"cat install/code rooms/models/shared rooms/live/job/own /etc/passwd": true,
		"cd rooms/live && mkdir a b && echo >a/f && ln a/f b/f && rm -r a b":  true, // Triton's cache moves files between folders.
		"echo >/dev/null && printf cuda >/proc/self/task/$$/comm":             true, // as the CUDA driver does
		"cat install/state/blob":                          false,
		"cat rooms/store/frame":                           false,
		"ls rooms/store":                                  false,
		"ln rooms/store/frame rooms/live/stolen":          false,
		"ln -s ../store rooms/live/s; cat rooms/live/s/*": false,
		"echo >>install/code":                             false,
		"echo >rooms/models/new":                          false,
		"rm rooms/models/shared":                          false,
	} {
		var out bytes.Buffer
		p, err := sandbox.Start(sandbox.Config{Name: "t", Args: []string{"sh", "-c", command}, Dir: dir, Home: dir, Env: plain, Out: &out, Access: access})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Wait(); (err == nil) != allowed {
			t.Errorf("%s: %v, want allowed=%t\n%s", command, err, allowed, &out)
		}
	}
}

func TestEndChildrenSparesTheProgramAndItsHelpers(t *testing.T) {
	printed, out := io.Pipe()
	// The second child starts its own session and loses its parent.
	script := `sleep 1000 & echo $!; (setsid sleep 1000 & echo $!); sleep 1000 & echo $!; echo 0; exec sleep 1000`
	p, err := sandbox.Start(sandbox.Config{Name: "t", Args: []string{"sh", "-c", script}, Home: t.TempDir(), Env: plain, Out: out})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		p.Kill()
		_ = printed.Close() // Otherwise any further output would block Wait.
		_ = p.Wait()        // It reports the kill.
	}()
	var helper, orphan, child, end int
	if _, err := fmt.Fscan(bufio.NewReader(printed), &helper, &orphan, &child, &end); err != nil {
		t.Fatal(err)
	}
	if got := p.Children(); len(got) != 3 || !slices.Contains(got, orphan) || !slices.Contains(got, child) {
		t.Errorf("the children are %v, want %d, %d and %d", got, helper, orphan, child)
	}
	if err := p.EndChildren(t.Context(), []int{helper}); err != nil {
		t.Fatal(err)
	}
	if got := p.Children(); !slices.Equal(got, []int{helper}) {
		t.Errorf("%v are left, want only %d", got, helper)
	}
	if _, err := os.Stat(fmt.Sprintf("/proc/%d/cwd", p.PID())); err != nil {
		t.Errorf("the program itself has ended: %v", err)
	}
}
