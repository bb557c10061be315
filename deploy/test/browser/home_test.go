//go:build real

package browser_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// grain is a workflow whose every pixel depends on its picture and its seed.
func grain(file string, seed int) string {
	return fmt.Sprintf(`{"id":"0c5b7f0e-0000-4000-8000-%012d","last_node_id":3,"last_link_id":2,"nodes":[
{"id":1,"type":"LoadImage","pos":[50,100],"size":[300,330],"flags":{},"order":0,"mode":0,"inputs":[],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]},{"name":"MASK","type":"MASK","links":null}],"properties":{"Node name for S&R":"LoadImage"},"widgets_values":[%q,"image"]},
{"id":2,"type":"ImageAddNoise","pos":[400,100],"size":[300,130],"flags":{},"order":1,"mode":0,"inputs":[{"name":"image","type":"IMAGE","link":1}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[2]}],"properties":{"Node name for S&R":"ImageAddNoise"},"widgets_values":[%d,"fixed",0.3]},
{"id":3,"type":"SaveImage","pos":[750,100],"size":[300,300],"flags":{},"order":2,"mode":0,"inputs":[{"name":"images","type":"IMAGE","link":2}],"outputs":[],"properties":{"Node name for S&R":"SaveImage"},"widgets_values":["grain"]}],
"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,3,0,"IMAGE"]],"groups":[],"config":{},"extra":{},"version":0.4}`, seed%4, file, seed)
}

// TestWorkOpensAtHome: what 20 jobs made in the workshop is carried home in one ZIP. There each workflow opens in a plain
// ComfyUI, lacks nothing, and gives the same pixels. It needs two real ones: the workshop's, and one at home with its folder.
func TestWorkOpensAtHome(t *testing.T) {
	workshop, home, folder := e2e.ComfyUIURL(t), os.Getenv("COMFYUME_HOME_URL"), os.Getenv("COMFYUME_HOME_DIR")
	if home == "" || folder == "" {
		folder = t.TempDir()
		home = e2e.StartComfyUI(t, folder).Base
	}
	a := start(t, usual, "--comfyui-url", workshop)
	c := a.Client("user001")
	waitForNode(t, c, "LoadImage")
	p := visit(t, a, "user001", "prefix", usual, nil)
	p.CloseDialogs()
	p.LoadGraph(loadGraph)
	for _, name := range []string{"plate one.png", "plate two.png"} {
		p.WaitQuiet() // one upload at a time
		p.PasteImage("1", name)
		e2e.Until(t, time.Minute, "the upload is there", func() bool {
			code, _, _, err := c.Do("GET", "/view?type=input&filename="+url.QueryEscape(name), nil)
			return err == nil && code == http.StatusOK
		})
	}
	p.Reload()
	p.WaitAppReady()
	const jobs = 20
	for i := range jobs {
		p.LoadGraph(grain([]string{"plate one.png", "plate two.png"}[i%2], i))
		p.QueueByButton()
		e2e.Until(t, time.Minute, "the take is there, with what made it", func() bool {
			var list struct{ Takes []struct{ N int } }
			c.JSON(t, "GET", "/workshop/takes", nil, &list)
			return len(list.Takes) == i+1 && list.Takes[0].N > 0
		})
	}

	code, _, raw, err := c.Do("GET", "/workshop/takes/home.zip", nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("%d, %v: %.200s", code, err, raw)
	}
	takes := unpack(t, raw, folder)
	at := browser.Open(t, browser.Options{URL: home, FrontendLabel: "at home", ReducedMotion: true})
	at.WaitAppReady()
	at.CloseDialogs()
	own, seen := &e2e.Client{Base: home}, map[string]bool{}
	opened, missing, same := 0, 0, 0
	for _, name := range takes {
		flow := filepath.Join(folder, "user/default/workflows/Takes", strings.TrimSuffix(name, ".png")+".json")
		graph, err := os.ReadFile(flow)
		if err != nil {
			t.Fatal(err)
		}
		at.LoadGraph(string(graph))
		opened++
		missing += len(at.RedNodes())
		made := map[string]e2e.Entry{}
		at.QueueByButton()
		e2e.Until(t, time.Minute, "the picture is made at home", func() bool {
			own.JSON(t, "GET", "/history", nil, &made)
			return len(made) == opened
		})
		original, err := os.ReadFile(filepath.Join(folder, "..", "Takes", name))
		if err != nil {
			t.Fatal(err)
		}
		for id, e := range made {
			if !seen[id] && slices.Equal(pixels(t, own.Fetch(t, e, "3")), pixels(t, original)) {
				same++
			}
			seen[id] = true
		}
	}
	keep(at, "home")
	fmt.Printf("home jobs=%d opened=%d missing=%d same_pixels=%d\n", jobs, opened, missing, same)
	if opened != jobs || missing > 0 || same != jobs {
		t.Fail()
	}
}

func pixels(t *testing.T, raw []byte) []uint8 {
	t.Helper()
	i, err := png.Decode(bytes.NewReader(raw))
	if err != nil {
		t.Fatal(err)
	}
	out := image.NewNRGBA(i.Bounds())
	for y := range i.Bounds().Dy() {
		for x := range i.Bounds().Dx() {
			out.Set(x, y, i.At(x, y))
		}
	}
	return out.Pix
}
