//go:build browser

package browser_test

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// With no GPU machine connected, the instructor is told of a missing link, adds it, and requests an optional model.
func TestMissingLinkAndOptionalModelWithoutAGPU(t *testing.T) {
	t.Parallel()
	hub, dir := hubOf(t, weightstest.Noise(1, 2000)), t.TempDir()
	bypassed := `"nodes":[{"id":2,"type":"LoraLoaderModelOnly","mode":4,"widgets_values":["dolly.safetensors",1],
		"properties":{"models":[{"name":"dolly.safetensors","directory":"loras","url":"` + hub + `dolly.safetensors"}]}},`
	lay(t, dir+"/video.json", []byte(strings.Replace(loading("main.safetensors", ""), `"nodes":[`, bypassed, 1)))
	browser.Require(t)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--templates", dir}})
	run := func(want int, args ...string) string {
		t.Helper()
		out, err := exec.Command(e2e.Binary(t), append(args, "--state-dir="+a.StateDir)...).CombinedOutput()
		code := 0
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			code = exit.ExitCode()
		}
		if code != want {
			t.Errorf("%s exits with %d, want %d:\n%s", args, code, want, out)
		}
		return string(out)
	}
	board := instructor(t, a)
	board.Screen(1440, 2000, false)
	showPage(board, "templates")
	openFold(board, "Models")
	board.WaitText("There is no download link for the model main.safetensors")
	openFold(board, "Video")
	board.WaitText("Optional, not downloaded: dolly.safetensors")
	look(t, board, "models-no-link")
	const fix = "model download checkpoints/main.safetensors --link LINK"
	for _, out := range []string{run(1, "doctor"), run(0, "model", "prefetch", "--no-wait"), run(1, "rehearse", "--last")} {
		if !strings.Contains(out, fix) || strings.Contains(out, "model prefetch") || strings.Contains(out, "dolly") {
			t.Errorf("want only the advice %q in:\n%s", fix, out)
		}
	}
	if out := run(0, "model", "ls"); !strings.Contains(out, "video (optional)") {
		t.Errorf("the optional model is not listed:\n%s", out)
	}
	if out := run(0, "config", "set", "--json"); !strings.Contains(strings.ReplaceAll(out, " ", ""), `"automatic":"video"`) {
		t.Errorf("the template that opens first is not named:\n%s", out)
	}

	showPage(board, "plan")
	checkReadiness(board)
	board.WaitText("There is no download link for the model main.safetensors")
	board.ClickOn(`[aria-label="Add link for main.safetensors"]`, 1)
	board.WaitText("Add a link for main.safetensors")
	board.Type(hub + "main.safetensors" + kb.Enter)
	board.WaitText("The model main.safetensors will be downloaded when a GPU machine connects.")
	showPage(board, "templates")
	openFold(board, "Models")
	board.WaitText("until a GPU is online")
	wait(board, `[aria-label="Download dolly.safetensors"]`)
	board.Text(`String(document.querySelector('[aria-label="Download dolly.safetensors"]').click())`)
	board.WaitText("The model dolly.safetensors will be downloaded when a GPU machine connects.")
	if out := run(1, "doctor"); strings.Contains(out, "no download link") {
		t.Errorf("the link is still missing:\n%s", out)
	}
}

func TestModelNameConflictOnTheDashboard(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	lay(t, dir+"/day.json", []byte(loading("look.safetensors", hubOf(t, weightstest.Noise(1, 2000))+"look.safetensors")))
	lay(t, dir+"/night.json", []byte(loading("look.safetensors", hubOf(t, weightstest.Noise(2, 2000))+"look.safetensors")))
	browser.Require(t)
	board := instructor(t, e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--templates", dir}}))
	board.Screen(1440, 1500, false)
	showPage(board, "templates")
	openFold(board, "Models")
	board.WaitText("look.safetensors: the templates day and night use this name for different files")
	board.WaitText("To keep both files")
	look(t, board, "models-conflict")
	board.Screen(390, 2600, true)
	look(t, board, "models-conflict-phone")
}

// The later template comes first in the list, and its links have no checksums.
func TestChoosingALinkKeepsTheWorkshopsFile(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	dir, models, file := t.TempDir(), t.TempDir(), weightstest.Noise(1, 2000)
	serve := func(content []byte) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		}))
		t.Cleanup(s.Close)
		return s.URL + "/"
	}
	working, other, names := serve(file), serve(weightstest.Noise(2, 3000)), []string{"a.safetensors", "b.safetensors"}
	for _, name := range names {
		lay(t, dir+"/night_"+name[:1]+".json", []byte(loading(name, working+name)))
	}
	a := start(t, usual, "--templates", dir, "--models-dir", models)
	board := instructor(t, a)
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	e2e.Until(t, time.Minute, "both models are listed", func() bool {
		var list struct{ Models []struct{ ID string } }
		admin.JSON(t, "GET", "/api/models", nil, &list)
		return len(list.Models) == len(names)
	})
	instruct(t, a, "model", "prefetch") // It waits for the downloads, but only of the models that are listed.
	for _, name := range names {
		if got, err := os.ReadFile(models + "/checkpoints/" + name); !bytes.Equal(got, file) {
			t.Fatalf("%s wasn't downloaded: %v", name, err)
		}
	}
	for _, name := range names {
		lay(t, dir+"/day_"+name[:1]+".json", []byte(loading(name, other+name)))
	}
	showPage(board, "templates")
	openFold(board, "Models")
	for _, name := range names {
		wait(board, `[aria-label="Choose a link for `+name+`"]`)
	}
	showPage(board, "class")
	becomes(t, board, `String([...document.querySelectorAll(".need")].filter((n) => n.textContent.includes("the same name")).length)`, "1")
	showPage(board, "templates")
	openFold(board, "Models")
	for _, name := range names {
		choose := `[aria-label="Choose a link for ` + name + `"]`
		wait(board, choose)
		board.Text("String(document.querySelector(`" + choose + "`).click())")
		becomes(t, board, `[...document.querySelectorAll("dialog [type=radio]")].map((r) => r.value + " " + r.checked).join()`, working+name+" true,"+other+name+" false")
		board.WaitText("Keeps the file that the workshop already has")
		board.When(`/^The templates? \S+ /m.test(document.querySelector("dialog").innerText)`)
		look(t, board, "models-choose-link")
		confirm(t, board)
		board.When("!document.querySelector(`" + choose + "`)")
		if got, err := os.ReadFile(models + "/checkpoints/" + name); !bytes.Equal(got, file) {
			t.Errorf("%s was replaced: %v", name, err)
		}
	}
}
