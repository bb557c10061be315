//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestARaisedHandDoesNotHideItsError(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{FrontendLabel: "attention", URL: serveLesson(t, func(v *status.View) {
		v.People, v.Queue = v.People[:1], nil
		v.People[0].Hand, v.People[0].Error = v.Now, "The image is too large"
	}, pictures()) + "#attention"})
	pressMatching(p, "^Help ")
	p.WaitText("Lower hand")
	p.WaitText("The image is too large")
}

func TestAReplyLowersTheHandUnlessThatIsUnticked(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, p := a.Client("user001"), instructor(t, a)
	ann.JSON(t, "POST", "/workshop/hand", map[string]any{"text": "My film is black"}, nil)
	clickInView(p, "[data-attention]")
	pressMatching(p, "^Help ")
	p.Text(delayLoweringHands)
	for _, reply := range []struct{ ticked, fails bool }{{}, {ticked: true, fails: true}, {ticked: true}} {
		p.Text(fmt.Sprintf(`String(window.loweringFails = %t)`, reply.fails))
		pressMatching(p, "^Reply$")
		setField(p, "Message", "Try another seed")
		if !reply.ticked {
			p.ClickOn("dialog [type=checkbox]", 1)
		}
		confirm(t, p)
		var class struct{ Hand struct{ Text string } }
		if ann.JSON(t, "GET", "/workshop/class", nil, &class); (class.Hand.Text == "") != (reply.ticked && !reply.fails) {
			t.Fatalf("after the reply %+v, the hand is %+v", reply, class.Hand)
		}
		if reply.fails {
			p.WaitText("Couldn't lower their hand. The server didn't respond")
			p.ClickOn("#toasts [data-tone=bad] button", 1)
		}
	}
}

// delayLoweringHands makes the request slow, so that a dialog that doesn't wait for it closes first.
const delayLoweringHands = `((real) => String(window.fetch = async (url, options) => {
	if (String(options?.body).includes('"verb":"hand"')) {
		await new Promise((resolve) => setTimeout(resolve, 1000));
		if (window.loweringFails) throw new TypeError("Failed to fetch");
	}
	return real(url, options);
}))(fetch)`

func exampleWorkflow(t *testing.T, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile("../../../roles/gateway/templates/workflows/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// doctorCheckup returns the command's result, and checks its exit code.
func doctorCheckup(t *testing.T, a *e2e.Agent) (c status.Checkup) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), e2e.Binary(t), "doctor", "--json", "--state-dir", a.StateDir)
	out, err := cmd.Output()
	if json.Unmarshal(out, &c) != nil || cmd.ProcessState.ExitCode() != map[status.Level]int{status.Warn: 3, status.Fail: 1}[c.Level] {
		t.Fatalf("doctor: %v\n%s", err, out)
	}
	return c
}

// awaitAgreement waits until doctor's result is as wanted, and every tab has its verdict, list and count.
func awaitAgreement(t *testing.T, a *e2e.Agent, tabs []*browser.Page, wanted func(words string, codes []string) bool) {
	t.Helper()
	const shown = `[document.querySelector("#panel [role=status]").innerText,
		[...document.querySelectorAll("#panel .problems > li[data-tone]")].map((row) => row.dataset.key.split(" ")[0]).sort(),
		document.querySelector("[data-attention] .pill")?.textContent ?? 0].join(" | ")`
	var want, got string
	defer func() { t.Logf("doctor: %s\ntab: %s", want, got) }()
	e2e.Until(t, time.Minute, "the tabs and doctor agree", func() bool {
		c, count := doctorCheckup(t, a), 0
		var codes []string
		for _, f := range slices.DeleteFunc(c.Findings, func(f status.Finding) bool { return f.Level == status.OK }) {
			codes = append(codes, f.Code)
			if !f.Informational && !f.NextStep {
				count++
			}
		}
		slices.Sort(codes)
		want = fmt.Sprint(c.Words, " | ", strings.Join(codes, ","), " | ", count)
		return wanted(c.Words, codes) && !slices.ContainsFunc(tabs, func(p *browser.Page) bool {
			got = p.Read(shown)
			return got != want
		})
	})
}

func TestNothingSaysReadyWhileAClassLacksSomething(t *testing.T) {
	t.Parallel()
	templates, models := t.TempDir(), t.TempDir()
	working, model := exampleWorkflow(t, "sketch_text_to_image"), weightstest.Noise(1, 999)
	lay(t, templates+"/still.json", working)
	lay(t, models+"/loras/look.safetensors", model)
	a := start(t, usual, "--templates", templates, "--models-dir", models)
	tabs, admin := []*browser.Page{instructor(t, a), instructor(t, a)}, &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	board := tabs[0]
	view := func() (v status.View) {
		admin.JSON(t, "GET", "/api/status", nil, &v)
		return v
	}
	run := func(args ...string) func() {
		return func() { runTool(t, e2e.Binary(t), append(args, "--state-dir", a.StateDir)...) }
	}
	edit := func(workflow []byte) {
		before := view().Templates[0].Version
		lay(t, templates+"/still.json", workflow)
		e2e.Until(t, time.Minute, "the template has changed", func() bool { return view().Templates[0].Version != before })
	}
	pressFix := func(kind *condition.Kind) {
		board.When(fmt.Sprintf(`((fix) => fix && !fix.click())(document.querySelector('#panel [data-key^=%q] .button'))`, kind.Code))
	}
	rehearse := func(workflow []byte) func() {
		return func() {
			edit(workflow)
			pressFix(condition.RehearsalTemplateChanged)
		}
	}
	choose := func(item string) func() {
		return func() {
			showPage(board, "templates")
			chooseFrom(board, "Actions for still", item)
		}
	}
	replaced := func(old, with string) []byte { return []byte(strings.ReplaceAll(string(working), old, with)) }
	gpu, nothing := view().Workers[0], func() {}
	for _, c := range []struct {
		kind *condition.Kind
		// finish follows the advice, after the problem's button has been pressed.
		breakIt, finish func()
	}{
		{condition.RehearsalMissing, nothing, nothing},
		{condition.RehearsalTemplateChanged, func() { edit(replaced("dawn", "dusk")) }, nothing},
		{condition.RehearsalFlat, rehearse(exampleWorkflow(t, "first_picture")), rehearse(replaced("dawn", "night"))},
		{condition.RehearsalFailed, rehearse(replaced("384", "-1")), rehearse(replaced("dawn", "noon"))},
		{condition.TemplateNodesMissing, func() { edit(replaced("SketchImage", "Grain")) }, func() { press(board, "Cancel"); edit(working) }},
		{condition.NoTemplates, choose("Hide from"), choose("Show to")},
		{condition.ModelFileInvalid, func() { lay(t, models+"/loras/look.safetensors", model[:500]) }, func() { lay(t, models+"/loras/look.safetensors", model) }},
		{condition.QueuePaused, run("queue", "pause"), nothing},
		{condition.GPUPaused, run("queue", "pause", "--worker", string(gpu.ID)), nothing},
		{condition.MachinePaused, run("node", "drain", gpu.Node), nothing},
		{condition.StorageQuotaReached, run("queue", "quota", "--disk=1B"), func() {
			board.When(`((input) => input && (input.value = "5"))(document.querySelector("dialog [name=disk]"))`)
			press(board, "Save")
		}},
		{condition.CourseEnded, run("course", "end", time.Now().AddDate(0, 0, 9).Format(time.DateOnly), "--yes"), run("course", "reopen")},
		{condition.EmptyClass, func() {
			for _, p := range slices.DeleteFunc(view().People, func(p status.Person) bool { return p.Instructor }) {
				run("user", "remove", string(p.Name), "--yes")()
			}
		}, func() { press(board, "Cancel"); run("user", "add", "--count=1")() }},
	} {
		t.Log(c.kind.Code)
		c.breakIt()
		for i, page := range []string{"checklist", "queue"} {
			showPage(tabs[i], page)
			tabs[i].Text(`window.stale = true, setTimeout(() => location.reload()), ""`)
			tabs[i].When("!window.stale")
			showAttention(tabs[i])
		}
		awaitAgreement(t, a, tabs, func(words string, codes []string) bool {
			return strings.HasPrefix(words, "Not ready for class") && slices.Contains(codes, c.kind.Code)
		})
		if strings.Contains(board.Text("document.body.innerText"), "Ready for class") {
			t.Errorf("%s: the checklist says Ready for class", c.kind.Code)
		}
		keep(board, "not-ready-"+c.kind.Code)
		pressFix(c.kind)
		c.finish()
		awaitAgreement(t, a, tabs, func(words string, codes []string) bool {
			return strings.HasPrefix(words, "Ready for class") && strings.Contains(words, "Nothing is being backed up") && !slices.Contains(codes, c.kind.Code)
		})
	}

	press(board, "Dismiss")
	awaitAgreement(t, a, tabs, func(words string, codes []string) bool {
		return !strings.Contains(words, "backed up") && !slices.Contains(codes, condition.NoBackups.Code)
	})
	admin.JSON(t, "POST", "/api/settings", map[string]string{"key": "backup-warning", "value": "on"}, nil)
	board.WaitText("Connect a bucket or folder")
	board.ClickOn("[data-attention]", 1)
	board.When(`document.getElementById("panel").hidden`)
}

func TestLicencesOfModelsWithoutALink(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	lay(t, dir+"/still.json", []byte(loading("flux-2-klein-base-9b-fp8.safetensors", "")))
	lay(t, dir+"/video.json", []byte(loading("ltx-2-19b-distilled.safetensors", "")))
	a := start(t, usual, "--templates", dir)
	board := instructor(t, a)
	showPage(board, "checklist")
	openFold(board, "Make your first video")
	board.WaitText("Klein 4B is an alternative")
	look(t, board, "licence-checklist")
	showPage(board, "templates")
	board.WaitText("Check licence")
	look(t, board, "licence-templates")

	help := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/help", User: "user001", Password: a.Client("user001").Pass, FrontendLabel: "help"})
	openFold(help, "Which licences")
	help.WaitText("is machine generated")
	wait(help, `#licences a[href="https://huggingface.co/black-forest-labs/FLUX.2-klein-9B"]`)
	help.Text(`document.getElementById("licences").scrollIntoView(), ""`)
	look(t, help, "licence-help")
}

func TestADisconnectedDashboardDoesNotSayWhatNeedsAttention(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	board := instructor(t, a)
	showPage(board, "queue")
	wait(board, "[data-attention]")
	showPage(board, "class")
	a.Kill()
	board.WaitText("No connection")
	board.When(`!document.querySelector("[data-attention]")`)
	showPage(board, "queue")
	board.When(`!document.querySelector("[data-attention]")`)
	a.Launch(t)
	wait(board, "[data-attention]")
}
