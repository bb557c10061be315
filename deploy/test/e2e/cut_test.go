//go:build e2e

package e2e_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// saveTrimmedCut gives user001 a cut of frames 5 to 19 of an upload.
func saveTrimmedCut(t *testing.T, a *e2e.Agent) {
	t.Helper()
	c := a.Client("user001")
	upload(t, c, "plate.mp4", mediatest.Clip{}.Bytes(t))
	var page struct{ Sources []struct{ ID string } }
	c.JSON(t, "GET", "/workshop/cut", nil, &page)
	var clip map[string]any
	c.JSON(t, "GET", "/workshop/cut/clips/"+page.Sources[0].ID, nil, &clip)
	clip["in"], clip["out"] = 5, 20
	c.JSON(t, "POST", "/workshop/cut", map[string]any{"title": "Rain", "clips": []any{clip}}, nil)
}

// hasTrimmedCut reports whether an agent has that cut, with its file.
func hasTrimmedCut(a *e2e.Agent) bool {
	type clip struct {
		In, Out int
		Gap     bool
	}
	var got struct {
		Title string
		Clips []clip
	}
	if code, _, _, err := a.Client("user001").Do("GET", "/view?type=input&filename=plate.mp4", nil); err != nil || code != 200 {
		return false
	}
	_, _, raw, err := a.Client("user001").Do("GET", "/workshop/cut", nil)
	return err == nil && json.Unmarshal(raw, &got) == nil && got.Title == "Rain" && slices.Equal(got.Clips, []clip{{In: 5, Out: 20}})
}

func TestCutSurvivesFailover(t *testing.T) {
	t.Parallel()
	hall := e2e.Hall(t)
	first := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "first"})
	second := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "second"})
	third := e2e.Start(t, e2e.Options{Roles: "queue", Hall: hall, Name: "third"})
	e2e.Until(t, 2*time.Minute, "three servers vote", func() bool {
		var view status.View
		out, _ := cli(t, third, "status", "--json") // an error fails to decode
		return json.Unmarshal([]byte(out), &view) == nil && len(slices.DeleteFunc(view.Log.Servers, func(s status.Server) bool { return s.Part != "leader" && s.Part != "voter" })) == 3
	})
	saveTrimmedCut(t, first)
	e2e.Until(t, 2*time.Minute, "the second server has the cut and its file", func() bool { return hasTrimmedCut(second) })
	first.Kill()
	e2e.Until(t, 2*time.Minute, "the cut is read and saved without the first server", func() bool {
		var page map[string]any
		_, _, raw, err := second.Client("user001").Do("GET", "/workshop/cut", nil)
		if err != nil || json.Unmarshal(raw, &page) != nil {
			return false
		}
		code, _, _, err := second.Client("user001").Do("POST", "/workshop/cut", page)
		return err == nil && code == 200 && hasTrimmedCut(second)
	})
}

// awaitCameraProxy asks for the proxy of camera.mov without its status, as a page that was open before a restart does.
func awaitCameraProxy(t *testing.T, a *e2e.Agent) {
	t.Helper()
	var proxy []byte
	e2e.Until(t, 2*time.Minute, "the proxy is made", func() bool {
		code, _, body, err := a.Client("user001").Do("GET", "/view?type=input&filename=camera.mov&proxy=1", nil)
		if err != nil || code != 200 && code != 503 { // A page only retries after 503.
			t.Fatalf("the proxy answered %d, %v", code, err)
		}
		proxy = body
		return code == 200
	})
	path := filepath.Join(t.TempDir(), "proxy.mp4")
	if err := os.WriteFile(path, proxy, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := mediatest.Numbers(t, path); !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("the proxy has the frames %v", got)
	}
}

func TestCutIsRestoredFromABackup(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	k := keeping{spec: "dir:" + path, path: path}
	a := k.start(t)
	kit := k.kit(t, a)
	saveTrimmedCut(t, a)
	upload(t, a.Client("user001"), "camera.mov", mediatest.Clip{Frames: 3, Ext: ".mov", Args: []string{"-c:v", "prores"}}.Bytes(t))
	awaitCameraProxy(t, a)
	does(t, a, "backup", "run")
	a.Kill()
	dir := filepath.Join(t.TempDir(), "state")
	if out, err := command(t, "backup", "restore", "--env-file="+kit, "--state-dir="+dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b := e2e.Start(t, e2e.Options{StateDir: dir, SharedFrontend: true, Args: []string{"--backup-to=" + k.spec}}) // the files come from there
	e2e.Until(t, 2*time.Minute, "the cut is back", func() bool { return hasTrimmedCut(b) })
	awaitCameraProxy(t, b)
}
