//go:build e2e

package e2e_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// blobPath is where an agent stores some content.
func blobPath(a *e2e.Agent, content []byte) string {
	sum := sha256.Sum256(content)
	ref := hex.EncodeToString(sum[:])
	return filepath.Join(a.StateDir, "blobs", "blobs", ref[:2], ref)
}

func TestServerWithTheOnlyCopyCannotLeave(t *testing.T) {
	t.Parallel()
	hall, dir := e2e.Hall(t), t.TempDir()
	shell(t, dir, "mkdir keep")
	old := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "old", Args: []string{"--backup-to=dir:" + dir + "/keep"}})
	queue := e2e.Start(t, e2e.Options{Roles: "queue", Hall: hall, Name: "queue"})
	says := func(a *e2e.Agent, text string, args ...string) {
		t.Helper()
		e2e.Until(t, 2*time.Minute, strings.Join(args, " ")+" says "+text, func() bool {
			out, _ := cli(t, a, args...)
			return strings.Contains(out, text)
		})
	}
	refused := func(a *e2e.Agent, text string, args ...string) {
		t.Helper()
		if out, err := cli(t, a, args...); err == nil || !strings.Contains(out, text) {
			t.Fatalf("%v: %v\n%s\nwant a refusal with %q", args, err, out, text)
		}
	}
	says(old, "standby", "raft", "ls")
	clips := [][]byte{[]byte("first clip"), []byte("second clip")}
	upload(t, old.Client("user001"), "first.mp4", clips[0])
	does(t, old, "backup", "init", "--kit="+dir+"/kit")
	does(t, old, "backup", "run")
	refused(old, "A backup has at least 1 of them", "node", "leave", "--yes")
	upload(t, old.Client("user001"), "second.mp4", clips[1])
	refused(old, "old has the only copy of 2 files", "node", "leave", "--yes", "--abandon-files=1")

	next := e2e.Start(t, e2e.Options{Roles: "gateway", Hall: hall, Name: "next"})
	for _, clip := range clips {
		e2e.Until(t, 2*time.Minute, "the new server has a copy", func() bool { _, err := os.Stat(blobPath(next, clip)); return err == nil })
	}
	says(old, "has left the workshop", "node", "leave", "--yes")

	says(queue, "next", "node", "ls")
	next.Kill()
	says(queue, "next may have the only copy of 2 files", "node", "remove", "next", "--yes")
	says(queue, "removed next", "node", "remove", "next", "--yes", "--abandon-files=2")
}

func TestLostResultIsStoredWhenRenderedAgain(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{})
	c := a.Client("user001")
	ws := c.Socket(t, "page")
	render := func() (path string) {
		t.Helper()
		var accepted struct {
			PromptID string `json:"prompt_id"`
		}
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x123456, 32, "kept"), "client_id": "page"}, &accepted)
		ws.UntilEnd(t, accepted.PromptID, 2*time.Minute)
		e2e.Until(t, 2*time.Minute, "the job is in the history", func() bool {
			var history map[string]e2e.Entry
			c.JSON(t, "GET", "/history/"+accepted.PromptID, nil, &history)
			for _, output := range history[accepted.PromptID].Outputs {
				for _, image := range output["images"] {
					path = image.Path()
				}
			}
			return path != ""
		})
		return path
	}
	first := render()
	if again := render(); again != first {
		t.Fatalf("a repeat was stored as %s, want %s", again, first)
	}
	_, _, picture, err := c.Do("GET", first, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(blobPath(a, picture)); err != nil {
		t.Fatal(err)
	}
	second := render()
	if code, _, raw, err := c.Do("GET", second, nil); err != nil || code != 200 || !bytes.HasPrefix(raw, []byte("\x89PNG")) {
		t.Fatalf("the new result: %d, %.100q, %v", code, raw, err)
	}
	if again := render(); again != second {
		t.Errorf("a repeat of the new result was stored as %s, want %s", again, second)
	}
}
