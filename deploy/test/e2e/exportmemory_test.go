//go:build real

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const exportPath = "/workshop/takes/home.zip"

func openExport(c *e2e.Client) (*http.Response, error) {
	req, err := http.NewRequest(http.MethodGet, c.Base+exportPath, nil)
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth(c.User, c.Pass)
	return http.DefaultClient.Do(req)
}

// saveLargeWorkflows saves different workflows of 20 MB. Most are one long string, like a pasted
// image. Every tenth consists of nodes, which load an input that the export has to rename.
func saveLargeWorkflows(t *testing.T, c *e2e.Client, count int) {
	t.Helper()
	if code, body := uploadStream(t, c, "what?.png", strings.NewReader("image")); code != http.StatusOK {
		t.Fatalf("upload: %d %s", code, body)
	}
	text := `"` + strings.Repeat("x", 20e6) + `"`
	var nodes strings.Builder
	for id := 0; nodes.Len() < 20e6; id++ {
		fmt.Fprintf(&nodes, `{"id":%d,"type":"LoadImage","title":"Plate %[1]d","pos":[50,100],"widgets_values":["what?.png","image"]},`, id)
	}
	for i := range count {
		content := text
		if i%10 == 9 {
			content = nodes.String() + "{}"
		}
		c.JSON(t, "POST", fmt.Sprintf("/userdata/workflows%%2F%d.json", i), fmt.Sprintf(`{"n":%d,"nodes":[%s]}`, i, content), nil)
	}
}

// Two users export twice each. They save the same workflows, so the test needs only 1 GB of disk.
func TestRealFourExportsOf1GBAreStreamed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this test needs Linux")
	}
	a := e2e.Start(t, e2e.Options{})
	users := []string{"user001", "user001", "user002", "user002"}
	saveLargeWorkflows(t, a.Client("user001"), 50)
	saveLargeWorkflows(t, a.Client("user002"), 50)
	a.Stop(t) // A new process has no spare memory left over from saving.
	a.Launch(t)
	a.Ready(t, 5*time.Minute)

	growth, began := watchMemory(t, a.PID()), time.Now()
	var all sync.WaitGroup
	for _, user := range users {
		all.Go(func() {
			resp, err := openExport(a.Client(user))
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = resp.Body.Close() }() // It is only read.
			if n, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK || n < 1e9 {
				t.Errorf("%s: status %d, %d bytes, %v", user, resp.StatusCode, n, err)
			}
		})
	}
	all.Wait()
	grown := growth()
	fmt.Printf("exports count=%d bytes_each=1e9 growth_mb=%.0f seconds=%.0f\n", len(users), grown, time.Since(began).Seconds())
	if grown > 64 {
		t.Error("the agent's memory grew by more than 64 MB")
	}
}

// This takes the minute for which the gateway waits on a stalled connection.
func TestRealStalledExportsGiveUpTheirSlots(t *testing.T) {
	a := e2e.Start(t, e2e.Options{})
	c := a.Client("user001")
	saveLargeWorkflows(t, c, 2)
	for range 3 {
		resp, err := openExport(c)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(resp, err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() }) // It is never read.
	}
	status := func(c *e2e.Client) int {
		code, _, _, err := c.Do("GET", exportPath+"?check=1", nil)
		if err != nil {
			t.Fatal(err)
		}
		return code
	}
	if own, other := status(c), status(a.Client("user002")); own != http.StatusTooManyRequests || other != http.StatusOK {
		t.Fatalf("a fourth export got %d, and another user's %d", own, other)
	}
	e2e.Until(t, 5*time.Minute, "a slot is free again", func() bool { return status(c) == http.StatusOK })
}
