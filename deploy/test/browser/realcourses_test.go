//go:build real

package browser_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestRealTwoCourses archives a course with a video from a real ComfyUI, reuses the author's
// username in the next course, and restores the author.
func TestRealTwoCourses(t *testing.T) {
	comfyUI := e2e.StartComfyUI(t, t.TempDir())
	a := start(t, usual, "--comfyui-url", comfyUI.Base, "--backup-to=dir:"+t.TempDir())
	command := func(args ...string) string {
		return runTool(t, e2e.Binary(t), append(args, "--state-dir", a.StateDir)...)
	}
	first := &realScreening{agent: a, author: a.Client("user001")}
	waitForNode(t, first.author, "SaveVideo")
	if !t.Run("render", first.render) {
		return
	}
	command("backup", "init")
	command("course", "end", "tomorrow", "--yes")
	command("course", "archive", "--yes")

	var card struct{ Password string }
	check(t, json.Unmarshal([]byte(command("--json", "user", "add", "user001")), &card))
	namesake := &e2e.Client{Base: a.URL + "/user001", User: "user001", Pass: card.Password}
	for _, path := range []string{"/history", "/api/jobs", "/workshop/takes", "/object_info/LoadVideo"} {
		var body json.RawMessage
		namesake.JSON(t, "GET", path, nil, &body)
		if bytes.Contains(body, []byte("ferry")) || bytes.Contains(body, []byte("plate.mp4")) {
			t.Errorf("%s shows the first course's work: %.300s", path, body)
		}
	}

	command("course", "restore", "1", "user001", "--as=amelia")
	author := &e2e.Client{Base: a.URL + "/amelia", Token: strings.TrimSpace(command("user", "token", "amelia"))}
	var list struct{ Takes []classTake }
	author.JSON(t, "GET", "/workshop/takes", nil, &list)
	if len(list.Takes) != 1 {
		t.Fatalf("%d takes were restored", len(list.Takes))
	}
	_, _, video, err := author.Do("GET", list.Takes[0].File.Path(), nil)
	check(t, err)
	if !bytes.Equal(video, first.rendered) {
		t.Error("the restored video differs from the rendered one")
	}

	link := strings.Fields(command("user", "link", "amelia"))
	p := browser.Open(t, browser.Options{URL: link[len(link)-1], FrontendLabel: "restored", ReducedMotion: true})
	p.Click("^Open my ComfyUI$") // The archive remembers where its author worked.
	p.WaitAppReady()
	p.CloseDialogs()
	p.Text(`app.extensionManager.command.execute("Workspace.ToggleSidebarTab.assets").then(() => "")`)
	waitFor(t, p, "ComfyUI's Assets panel has the video", `[...document.querySelectorAll("video")].some((v) => v.currentSrc.includes("ferry") && v.videoWidth > 0)`)
	keep(p, "courses-restored-assets")
}
