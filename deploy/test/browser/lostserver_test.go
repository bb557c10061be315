//go:build browser

package browser_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func waitFileContains(t *testing.T, path, text string) {
	t.Helper()
	e2e.Until(t, time.Minute, path+" contains "+text, func() bool {
		raw, err := os.ReadFile(path)
		return err == nil && strings.Contains(string(raw), text)
	})
}

func TestPagesNoticeASilentServer(t *testing.T) {
	t.Parallel()
	const alarm, typed = "The server isn't responding.", "a lighthouse in fog"
	a := start(t, usual)
	c := a.Client("user001")
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 32, "first")}, nil)
	canvas := browser.Open(t, browser.Options{URL: a.URL + "/user001/", User: "user001", Password: c.Pass, FrontendLabel: usual})
	canvas.WaitAppReady()
	canvas.Text(fmt.Sprintf(`app.graph.nodes[0].title = %q`, typed))
	film := deskPage(t, a, "film")
	wait(film, "[data-take]")
	film.WaitFrame("workshop_heartbeat", 2)
	canvas.WaitFrame("workshop_heartbeat", 2)

	signal := func(s syscall.Signal) {
		if err := syscall.Kill(a.PID(), s); err != nil {
			t.Error(err)
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	film.WaitText(alarm)
	if strings.Contains(film.Text(`document.querySelector("#inbox").textContent`), "Download my text") {
		t.Error("Download my text is offered before anything was typed")
	}
	film.Text(fmt.Sprintf(`((e) => (e.value = %q, String(e.dispatchEvent(new Event("input", { bubbles: true })))))(document.querySelector("[name=prompt]"))`, typed))
	for p, names := range map[*browser.Page][2]string{film: {"Download my text", "Unsent text.txt"}, canvas: {"Download workflow", "Unsaved workflow.json"}} {
		p.WaitText(alarm)
		keep(p, "silent-"+strings.Fields(names[1])[0])
		folder := p.SaveDownloads()
		p.Click("^" + names[0] + "$")
		waitFileContains(t, filepath.Join(folder, names[1]), typed)
	}
	signal(syscall.SIGCONT)
	for _, p := range []*browser.Page{film, canvas} {
		p.When(fmt.Sprintf(`!document.body.innerText.includes(%q)`, alarm))
	}
	if got := film.Text(`document.querySelector("[name=prompt]").value`); got != typed {
		t.Errorf("the prompt is now %q", got)
	}

	program := c.Socket(t, "program")
	film.WaitFrame("workshop_heartbeat", film.Frames().Types["workshop_heartbeat"]+2)
	var job struct {
		ID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(2, 32, "second"), "client_id": "program"}, &job)
	film.When(`document.querySelectorAll("[data-take]").length === 2`)
	if types := e2e.Types(program.UntilEnd(t, job.ID, time.Minute)); strings.Contains(types, "workshop") {
		t.Errorf("an API client received %s", types)
	}
}

func TestALostTakeIsListedAndRunAgain(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	hall, kit := e2e.Hall(t), filepath.Join(t.TempDir(), "kit")
	e2e.Start(t, e2e.Options{Roles: "queue", Hall: hall, Name: "queue"})
	old := e2e.Start(t, e2e.Options{Roles: "gateway", Hall: hall, Name: "old"})
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: []string{"--comfyui-url=sketch"}})
	c := old.Client("user001")
	render := func(colour int, name string) {
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(colour, 32, name)}, nil)
		allEnded(t, c)
	}
	render(1, "gone")
	var list struct{ Takes []struct{ ID string } }
	c.JSON(t, "GET", "/workshop/takes", nil, &list)
	c.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{list.Takes[0].ID}, "mark": "star"}, nil)
	c.JSON(t, "POST", "/userdata/workflows%2Fbig.json", map[string]any{"nodes": []int{}, "note": strings.Repeat("x", 300<<10)}, nil)
	upload(t, c, nil, "plate.txt", []byte("plate"))
	old.Kill()

	a := e2e.Start(t, e2e.Options{Roles: "gateway", Hall: hall, Name: "new", Args: []string{"--backup-to=dir:" + t.TempDir()}})
	says := func(text string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--state-dir="+a.StateDir)...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), text) {
			t.Fatalf("%v: %v\n%s\nwant %q", args, err, out, text)
		}
	}
	c = a.Client("user001")
	render(2, "safe")
	exportsList := func(why string) {
		t.Helper()
		folder, _ := c.Unzip(t, "/workshop/takes/home.zip")
		for _, name := range []string{"gone_00001_.png", "big.json", "plate.txt"} {
			waitFileContains(t, filepath.Join(folder, "Missing files.txt"), name+why)
		}
		if rest, err := fs.Glob(os.DirFS(folder), "Takes/*/*.png"); err != nil || len(rest) != 1 {
			t.Errorf("the export has the takes %v: %v", rest, err)
		}
		folder, _ = c.Unzip(t, "/workshop/cut/export.zip")
		waitFileContains(t, filepath.Join(folder, "Missing files.txt"), "gone_00001_.png"+why)
	}
	exportsList(" (unavailable)")

	p := deskPage(t, a, "film")
	says("", "backup", "init", "--kit="+kit)
	says("removed old", "node", "remove", "old", "--yes", "--abandon-files=99")
	p.WaitText("3 of your files are lost.")
	wait(p, ".tile .again")
	look(t, p, "lost-take")
	exportsList(" (lost)")
	says("no server or backup has a copy of 3 files", "status")
	const named = "user001/output/gone_00001_.png"
	says(named, "backup", "run")
	says(named, "backup", "drill", "--env-file="+kit)
	says(named, "backup", "restore", "--env-file="+kit, "--plain="+t.TempDir())
	press(p, "Film actions")
	p.Click("^Download all")
	p.WaitText("Download the rest")
	keep(p, "lost-export")
	closeDialog(t, p)

	p.ClickOn(".tile .again", 1)
	p.WaitText("Job queued with the same settings.")
	upload(t, c, nil, "plate.txt", []byte("plate"))
	p.WaitText("1 of your files is lost.")
	p.When(`!document.querySelector(".tile .again")`)
}
