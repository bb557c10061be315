//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestFirstStartNeedsNoBackup (predecessor 63): an empty folder becomes a working
// workshop although the place for backups is not there yet. Only health says so.
func TestFirstStartNeedsNoBackup(t *testing.T) {
	t.Parallel()
	keep := filepath.Join(t.TempDir(), "not", "mounted")
	a := e2e.Start(t, e2e.Options{Args: []string{"--backup-to=dir:" + keep, "--backup-every=1s"}})
	c := a.Client("user001")
	ws := c.Socket(t, "page")
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x123456, 32, "first"), "client_id": "page"}, &accepted)
	ws.UntilEnd(t, accepted.PromptID, time.Minute)
	code, _, picture, err := c.Do("GET", "/view?filename=first_00001_.png&type=output", nil)
	if err != nil || code != 200 || !bytes.HasPrefix(picture, []byte("\x89PNG")) {
		t.Fatalf("the first picture: %d, %.20q, %v", code, picture, err)
	}
	e2e.Until(t, 2*time.Minute, "health says that there is no backup, and nothing else is wrong", func() bool {
		var h struct {
			Ready    bool
			Degraded []string
		}
		boss := e2e.Client{Base: a.URL, User: "admin", Pass: "secret-admin"}
		code, _, raw, err := boss.Do("GET", "/healthz", nil)
		return err == nil && code == 200 && json.Unmarshal(raw, &h) == nil && h.Ready && slices.Equal(h.Degraded, []string{"backup"})
	})
}
