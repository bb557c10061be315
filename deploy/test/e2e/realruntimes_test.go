//go:build real

package e2e_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// useRuntime runs the node of testdata/runtimes and returns its text, or how the job failed.
func useRuntime(t *testing.T, c *e2e.Client, use string, size int) string {
	t.Helper()
	var queued struct {
		ID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Graph{"1": {Class: "UseRuntime", Inputs: map[string]any{"use": use, "size": size}}}}, &queued)
	var history map[string]struct {
		Outputs map[string]struct{ Text []string }
		Status  struct{ Messages []any }
	}
	e2e.Until(t, 10*time.Minute, use+" has finished", func() bool {
		c.JSON(t, "GET", "/history/"+queued.ID, nil, &history)
		if len(history) == 0 {
			<-time.After(300 * time.Millisecond) // Polling must leave the processor to the compiler.
		}
		return len(history) > 0
	})
	entry := history[queued.ID]
	if text := entry.Outputs["1"].Text; len(text) == 1 {
		return text[0]
	}
	return fmt.Sprint(entry.Status.Messages)
}

// Between jobs the agent replaces HOME and the temporary folder and kills ComfyUI's children. The
// libraries that remember those must still work, for the next user and for the first one again.
func TestRealRuntimesSurviveTheSwapBetweenUsers(t *testing.T) {
	f := e2e.NewPackFixture(t)
	var downloads atomic.Int64
	f.Routes.HandleFunc("/test/model/resolve/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			downloads.Add(1)
		}
		w.Header().Set("X-Repo-Commit", strings.Repeat("c", 40))
		w.Header().Set("ETag", `"`+strings.Repeat("e", 64)+`"`)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(make([]byte, 200_000)))
	})
	f.AddPack(t, "testdata/runtimes", e2e.Patch{File: "__init__.py", Old: "http://hub.invalid", New: f.Server})
	w := f.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true})

	const weights = "200000 bytes, link: true"
	for _, c := range []struct {
		use  string
		want [3]string // for sizes 2, 3 and 4
	}{
		{"thread_name", [3]string{"2", "3", "4"}},
		{"data_loader", [3]string{"2", "3", "4"}},
		{"pool", [3]string{"2", "3", "4"}},
		{"manager", [3]string{"2", "3", "4"}},
		{"train", [3]string{"found weights: false", "found weights: false", "found weights: true"}},
		{"hub_download", [3]string{weights, weights, weights}},
		{"triton_launcher", [3]string{"2", "3", "4"}},
		{"compile_workers", [3]string{"2", "3", "4"}},
		{"torch_compile", [3]string{"6", "9", "12"}},
	} {
		for i, user := range []string{"user001", "user002", "user001"} {
			got := useRuntime(t, w.Client(user), c.use, i+2)
			t.Logf("%s, job %d: %s", c.use, i+1, got)
			if !strings.EqualFold(got, c.want[i]) {
				t.Errorf("want %s", c.want[i])
			}
		}
	}
	if n := downloads.Load(); n != 1 {
		t.Errorf("the model was downloaded %d times for two users, want once", n)
	}
	if out := w.Command(t, "worker", "ls", "--json"); !strings.Contains(strings.Join(strings.Fields(out), ""), `"starts":1,`) {
		t.Errorf("ComfyUI was restarted:\n%s", out)
	}
}
