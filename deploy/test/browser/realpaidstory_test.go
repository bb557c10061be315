//go:build real

package browser_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/comfyorgmock"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const klingWorkflow = `{"version":0.4,"last_node_id":2,"last_link_id":1,"links":[[1,1,0,2,0,"VIDEO"]],"nodes":[
{"id":1,"type":"KlingVideoNode","pos":[100,150],"size":[400,420],"mode":0,"inputs":[],"outputs":[{"name":"VIDEO","type":"VIDEO","links":[1]}],
 "widgets_values":["disabled","A sample boxing match","",5,true,"kling-v3","1080p","16:9",1,"randomize"]},
{"id":2,"type":"SaveVideo","pos":[560,150],"size":[300,300],"mode":0,"inputs":[{"name":"video","type":"VIDEO","link":1}],"outputs":[],
 "widgets_values":["video/kling","auto","auto"]}]}`

const annsKey = comfyorgmock.KeyPrefix + "ann"

// paidStory is a participant's day in a class that has no GPU.
type paidStory struct {
	*filmStory
	service *comfyorgmock.Mock
}

// TestRealPaidStory compares what a participant sees and approves with what the mock of Comfy.org charges.
func TestRealPaidStory(t *testing.T) {
	service, hall, templates := comfyorgmock.Start(t), e2e.Hall(t), t.TempDir()
	if err := os.WriteFile(filepath.Join(templates, "kling.json"), []byte(klingWorkflow), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"--templates", templates, "--log-level=debug", "--backup-to=dir:" + t.TempDir()}
	server := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Args: args})
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "cpu", Args: e2e.PaidComfyUIArgs(t, service.URL)})
	waitForNode(t, server.Client("user001"), "KlingVideoNode")
	s := &paidStory{service: service, filmStory: newFilmStory(t, &story{agent: server}, filmTemplates{})}
	s.command(t, "worker", "paid-only", "cpu/0")
	s.play(t, s.page, []storyStep{
		{"shots", s.makeListedShots},
		{"variations", s.priceVariations},
		{"failures", s.meetFailures},
		{"stop", s.stopAndRequeue},
		{"restart", s.surviveRestart},
		{"canvas", s.runInComfyUI},
		{"next person", s.signInAsSomeoneElse},
	}...)
	s.wantNoKeyOnDisk(t)
}

func (s *paidStory) command(t *testing.T, args ...string) string {
	return runTool(t, e2e.Binary(t), append(args, "--state-dir", s.agent.StateDir)...)
}

func enterKey(p *browser.Page, key string) {
	wait(p, "dialog input[type=password]:focus")
	p.Type(key + "\r")
}

func (s *paidStory) queuePrompt(p *browser.Page, prompt string) {
	waitForBar(p)
	p.Text(`document.querySelector(".prompt-bar [name=prompt]").select(), document.querySelector(".prompt-bar [name=prompt]").focus(), ""`)
	p.Type(prompt)
	queueFromBar(p)
}

func (s *paidStory) wantCharges(t *testing.T, prompt string, want int) {
	t.Helper()
	got := s.service.Charges(prompt)
	if len(got) != want || slices.ContainsFunc(got, func(c comfyorgmock.Charge) bool { return c.Key != annsKey }) {
		t.Fatalf("%q has the charges %+v, want %d to ann's key", prompt, got, want)
	}
}

func (s *paidStory) makeListedShots(t *testing.T, p *browser.Page) {
	p.Goto(p.Text("location.href"))
	p.Click("^Paste a shot list$")
	p.Type("1. The keeper\r2. Boats drift\r3. Night falls")
	p.Click("^Add 3 shots$")
	p.When(barPrompt + ` === "The keeper"`)
	chooseTemplate(p, "kling")
	p.Click("^Queue shots$")
	p.When(`/\$2\.\d\d/.test(document.querySelector("dialog .estimate")?.innerText)`)
	shown := p.Text(`document.querySelector("dialog .estimate").innerText`)
	s.screenshot(p, "paid-price")
	s.service.Hold()
	p.Click("^Queue 3 takes$")
	wait(p, "dialog input[type=password]")
	s.screenshot(p, "paid-key")
	enterKey(p, annsKey)
	p.WaitText("Queued 3 takes")
	e2e.Until(t, time.Minute, "the service has the first job", func() bool { return s.service.InProgress() == 1 })
	p.ClickOn("#toasts .toast:last-child button", 1) // This Undo must spare the take that is already charged.
	p.WaitText("Those that had started are charged")
	s.service.Release()
	s.newTakes(t, 1)
	p.Click("^Queue shots$")
	p.Click("^Queue 2 takes$")
	s.newTakes(t, 2)
	var total float64
	for _, charge := range s.service.Ledger() {
		total += charge.Dollars
	}
	if !strings.Contains(shown, fmt.Sprintf("$%.2f", total)) {
		t.Errorf("the page said %q, and the ledger has $%.2f", shown, total)
	}
	for _, prompt := range []string{"The keeper", "Boats drift", "Night falls"} {
		s.wantCharges(t, prompt, 1)
	}
	s.screenshot(p, "paid-takes")
	if text := p.Text("document.body.innerText"); strings.Contains(text+shown, "GPU") {
		t.Errorf("the page speaks of a GPU:\n%s", text)
	}
}

func (s *paidStory) priceVariations(t *testing.T, p *browser.Page) {
	film := p.Text("location.href")
	p.Goto(s.agent.URL + "/user001/workshop/film?variations=" + takeIDs(t, s.api, 3)[0])
	p.WaitText("Queue 4 takes")
	p.WaitText("$3.36 in credits")
	s.screenshot(p, "paid-variations")
	p.Goto(film)
}

func (s *paidStory) changeKey(p *browser.Page, key string) {
	p.ClickOn("#me button", 1)
	p.Click("^Comfy.org API key")
	enterKey(p, key)
	p.When(`!document.querySelector("dialog[open]")`)
}

func (s *paidStory) meetFailures(t *testing.T, p *browser.Page) {
	fail := func(prompt, reason string) {
		s.queuePrompt(p, prompt)
		p.When(fmt.Sprintf(`document.querySelector("[data-job=failed]")?.textContent.includes(%q)`, reason))
	}
	dismiss := func() {
		clickInView(p, `[data-job=failed] [aria-label^=Dismiss]`)
		p.When(`!document.querySelector("[data-job=failed]")`)
	}
	fail(comfyorgmock.Refused, "refused this prompt")
	dismiss()
	s.changeKey(p, comfyorgmock.NoCreditsKey)
	fail("No credits", "too few credits")
	dismiss()
	s.changeKey(p, "wrong")
	fail("Second try", "didn't accept your API key")
	s.screenshot(p, "paid-wrong-key")
	clickInView(p, `[data-job=failed] [aria-label^=Retry]`)
	p.WaitText("$0.84 in credits")
	p.ClickOn("dialog [data-yes]", 1)
	enterKey(p, annsKey)
	p.When(`!document.querySelector("[data-job=failed]")`)
	s.newTakes(t, 1)
	s.wantCharges(t, "Second try", 1)

	const charged = comfyorgmock.PollFails + "403"
	fail(charged, "You may have been charged")
	clickInView(p, `[data-job=failed] [aria-label^=Retry]`)
	p.WaitText("$0.84 in credits")
	s.screenshot(p, "paid-retry")
	p.Click("^Cancel$")
	dismiss()
	s.wantCharges(t, charged, 1)
}

func (s *paidStory) stopAndRequeue(t *testing.T, p *browser.Page) {
	s.service.Hold()
	s.queuePrompt(p, "Stopped")
	e2e.Until(t, time.Minute, "the service has the job", func() bool { return s.service.InProgress() == 1 })
	s.queuePrompt(p, "Queued again")
	wait(p, "[data-job=waiting]")
	s.screenshot(p, "paid-waiting")
	clickInView(p, `[data-job=waiting] [aria-label^=Cancel]`)
	p.WaitText("Cancelled 1 take")
	p.When(`!document.querySelector("#toasts .toast:last-child").textContent.includes("Undo") && !document.querySelector("[data-job=waiting]")`)
	queueFromBar(p)
	wait(p, "[data-job=waiting]")
	clickInView(p, `[data-job=running] [aria-label^=Stop]`)
	p.WaitText("You are still charged")
	s.screenshot(p, "paid-stop")
	p.Click("^Stop anyway$")
	e2e.Until(t, time.Minute, "the next job has started", func() bool { return len(s.service.Charges("Queued again")) > 0 })
	s.service.Release()
	s.newTakes(t, 1)
	s.wantCharges(t, "Stopped", 1)
	s.wantCharges(t, "Queued again", 1)
}

// surviveRestart leaves only Uploads open, which shows no jobs.
func (s *paidStory) surviveRestart(t *testing.T, p *browser.Page) {
	s.command(t, "queue", "pause")
	s.queuePrompt(p, "After the restart")
	goTo(p, "uploads")
	s.agent.Kill()
	s.agent.Launch(t)
	s.agent.Ready(t, time.Minute)
	s.command(t, "queue", "resume")
	s.newTakes(t, 1)
	s.wantCharges(t, "After the restart", 1)
}

func (s *paidStory) runKling(p *browser.Page, user, prompt string) {
	p.Goto(s.agent.URL + "/" + user + "/")
	p.WaitAppReady()
	p.CloseDialogs()
	p.LoadGraph(strings.Replace(klingWorkflow, "A sample boxing match", prompt, 1))
	p.CloseDialogs()
	p.QueueByButton()
}

func (s *paidStory) runInComfyUI(t *testing.T, p *browser.Page) {
	s.service.Hold()
	s.runKling(p, "user001", "From the canvas")
	e2e.Until(t, time.Minute, "the service has the job", func() bool { return s.service.InProgress() == 1 })
	p.WaitText("you are still charged")
	s.screenshot(p, "paid-canvas")
	s.service.Release()
	s.newTakes(t, 1)
	s.wantCharges(t, "From the canvas", 1)
	s.runKling(p, "user001", comfyorgmock.DownloadFails)
	p.WaitText("You may have been charged for it")
	s.screenshot(p, "paid-canvas-failure")
}

// signInAsSomeoneElse uses ann's browser, without signing her out first.
func (s *paidStory) signInAsSomeoneElse(t *testing.T, p *browser.Page) {
	const bobsKey = comfyorgmock.KeyPrefix + "bob"
	anns := p.Storage()
	_, link, _ := strings.Cut(s.command(t, "user", "link", "user002"), "http")
	p.Goto("http" + strings.Fields(link)[0])
	p.Click("^Open my film$")
	wait(p, "main.film")
	s.runKling(p, "user002", "Bob's shot")
	p.WaitText("needs your Comfy.org API key")
	s.screenshot(p, "paid-canvas-key")
	wait(p, "[role=dialog] input:focus")
	p.Type(bobsKey + "\r")
	e2e.Until(t, time.Minute, "bob is charged", func() bool { return len(s.service.Charges("Bob's shot")) > 0 })
	if got := s.service.Charges("Bob's shot"); len(got) != 1 || got[0].Key != bobsKey {
		t.Errorf("bob's job has the charges %+v", got)
	}

	p.Goto(s.agent.URL + "/user002/workshop/help")
	p.FillStorage(anns) // Over plain HTTP, a browser would have kept these.
	p.Goto(s.agent.URL + "/user002/workshop/uploads")
	p.When(`!JSON.stringify(localStorage).includes("` + annsKey + `")`)
}

// wantNoKeyOnDisk reads the whole state folder, and the files of a backup extracted into it.
func (s *paidStory) wantNoKeyOnDisk(t *testing.T) {
	kit, extracted := filepath.Join(t.TempDir(), "kit.env"), filepath.Join(s.agent.StateDir, "extracted")
	s.command(t, "backup", "init", "--kit="+kit)
	s.command(t, "backup", "run")
	// The agent refuses the test runner's own COMFYUME_ variables.
	runTool(t, "env", "-i", e2e.Binary(t), "backup", "restore", "--env-file="+kit, "--plain="+extracted, "--state-dir", t.TempDir())
	if files, err := os.ReadDir(extracted); len(files) == 0 {
		t.Fatalf("the backup has no files: %v", err)
	}
	state := os.DirFS(s.agent.StateDir)
	err := fs.WalkDir(state, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || strings.HasPrefix(path, "frontend") {
			return err
		}
		if content, _ := fs.ReadFile(state, path); strings.Contains(string(content), comfyorgmock.KeyPrefix) { // It may have been deleted.
			t.Errorf("%s has a key", path)
		}
		return nil
	})
	if err != nil || strings.Contains(s.agent.Output(), comfyorgmock.KeyPrefix) {
		t.Errorf("the log has a key, or the state folder can't be read: %v", err)
	}
}
