// Package smoke_test is the one whole-process test of `make test`. The others are in deploy/test/e2e.
package smoke_test

import (
	"os"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestOneJob starts the built agent as `make run` does, loads the page and renders one image.
func TestOneJob(t *testing.T) {
	if os.Getenv("COMFYUME_AGENT_BIN") == "" {
		t.Skip("needs the built agent and its frontend; the smoke stage of `make test` runs it")
	}
	t.Cleanup(e2e.Clean)
	const colour, size = 0x102030, 32
	client := e2e.Start(t, e2e.Options{}).Client("user001")
	client.JSON(t, "GET", "/", nil, nil)

	socket := client.Socket(t, "smoke")
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	client.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(colour, size, "smoke"), "client_id": "smoke"}, &accepted)
	socket.UntilEnd(t, accepted.ID, time.Minute)

	var history map[string]e2e.Entry
	client.JSON(t, "GET", "/history/"+accepted.ID, nil, &history)
	if err := e2e.Uniform(client.Fetch(t, history[accepted.ID], "9"), e2e.Invert(colour), size); err != nil {
		t.Error(err)
	}
}
