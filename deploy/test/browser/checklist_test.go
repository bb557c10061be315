//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// undoing has one method for each way to undo a step. Each waits for the tick to go, and redoes the step.
type undoing struct {
	*courseSetup
	hub *hubtest.Server
}

func TestEachTickGoesWhenItsStepIsUndone(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	hub := hubtest.New(t)
	hub.Token = "hf_checklistToken"
	hub.AddGated("org/gated", "gated.safetensors", weightstest.Noise(1, 1024))
	s := undoing{completeChecklist(t, "COMFYUME_HUGGINGFACE_URL="+hub.URL, "COMFYUME_CIVITAI_URL="+hub.URL), hub}
	s.board.Text(`window.firstLoad = "yes"`)
	for _, step := range []storyStep{
		{"clear the title", s.clearTitle},
		{"clear the time zone", s.clearZone},
		{"remove the people", s.removePeople},
		{"hide the templates", s.hideTemplates},
		{"need a gated model", s.needGatedModel},
		{"revoke the token", s.revokeToken},
		{"change the GPU type", s.changeGPUType},
		{"clear the timetable", s.clearTimetable},
		{"disconnect backups", s.disconnectBackups},
		{"empty the bucket", s.emptyBucket},
		{"replace the kit", s.replaceKit},
		{"disconnect notifications", s.disconnectNotifications},
		{"turn off renting", s.turnOffRenting},
	} {
		s.play(t, s.board, storyStep{step.name, func(t *testing.T, board *browser.Page) {
			step.run(t, board)
			showPage(board, "checklist")
			board.WaitText("All done")
		}})
	}
	if s.board.Text(`String(window.firstLoad)`) != "yes" {
		t.Error("the page was reloaded")
	}
}

// post changes something from outside the page, as another tab would.
func (s undoing) post(t *testing.T, path string, body map[string]any) {
	t.Helper()
	client := &e2e.Client{Base: s.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
	client.JSON(t, "POST", path, body, nil)
}

func pressOnCard(board *browser.Page, connection, label string) {
	showPage(board, "connections")
	board.When(fmt.Sprintf(`((card) => {
		const click = (where) => [...document.querySelectorAll(where + " button")].some((b) => b.innerText.trim() === %q && !b.click());
		return click(card) || [...document.querySelectorAll(card + " [data-square]")].some((menu) => !menu.click() && click(".menu:popover-open"));
	})("[data-connection=%s]")`, label, connection))
}

func awaitCardStatus(board *browser.Page, connection, text string) {
	showPage(board, "connections")
	board.When(fmt.Sprintf(`document.querySelector("[data-connection=%s] .pill")?.innerText.trim() === %q`, connection, text))
}

func disconnectCard(t *testing.T, board *browser.Page, connection string) {
	t.Helper()
	pressOnCard(board, connection, "Disconnect")
	wait(board, "dialog[open] [data-yes]")
	confirm(t, board)
}

func (s undoing) clearTitle(t *testing.T, board *browser.Page) {
	showPage(board, "plan")
	chooseFrom(board, "Manage course", "Edit title")
	setField(board, "Title", "")
	confirm(t, board)
	awaitReason(t, board, "course", "course-todo")
	s.nameCourse(t, board)
}

func (s undoing) clearZone(t *testing.T, board *browser.Page) {
	s.post(t, "/api/settings", map[string]any{"key": "time-zone", "value": ""})
	awaitReason(t, board, "zone", "time-zone-todo")
	s.setZone(t, board)
}

func (s undoing) removePeople(t *testing.T, board *browser.Page) {
	showPage(board, "people")
	chooseFrom(board, "Actions for everyone", "Remove people")
	wait(board, "dialog[open] label")
	board.Text(`[...document.querySelectorAll("dialog label")].filter((l) => l.innerText.includes("Wei Example")).forEach((l) => l.click()), ""`)
	press(board, "Remove selected")
	waitForNoDialog(t, board)
	awaitReason(t, board, "people", "sign-in card")
	s.addPeople(t, board)
}

func (s undoing) hideTemplates(t *testing.T, board *browser.Page) {
	hide := func(hidden bool) {
		for _, template := range s.list {
			s.post(t, "/api/templates/hide", map[string]any{"name": template.name, "hidden": hidden})
		}
	}
	hide(true)
	awaitReason(t, board, "templates", "templates-todo")
	hide(false)
}

const gatedLoader = `{"id": 9, "type": "CheckpointLoaderSimple", "mode": 0, "widgets_values": ["gated.safetensors"], "properties": {"models": [
	{"name": "gated.safetensors", "directory": "checkpoints", "url": "https://huggingface.co/org/gated/resolve/main/gated.safetensors"}]}},`

// needGatedModel removes its template again, because sketch can't load models.
func (s undoing) needGatedModel(t *testing.T, board *browser.Page) {
	example := fileText(t, "../../../roles/gateway/templates/workflows/sketch_text_to_image.json")
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{"gated.json", strings.Replace(example, `"nodes": [`, `"nodes": [`+gatedLoader, 1)})
	wait(board, "dialog[open] .template-preview")
	confirm(t, board)
	awaitReason(t, board, "models", "")
	awaitReason(t, board, "rehearsal", "")
	awaitReason(t, board, "huggingface", "Hugging Face")
	s.show(t, board, "gated-model")
	beginStep(t, board, "huggingface", "Add token")
	setField(board, "Access token", s.hub.Token)
	confirm(t, board)
	awaitTick(t, board, "huggingface")
	s.post(t, "/api/templates/remove", map[string]any{"name": "gated"})
}

func (s undoing) revokeToken(t *testing.T, board *browser.Page) {
	s.hub.SetRevoked(true)
	pressOnCard(board, "huggingface", "Test")
	awaitReason(t, board, "huggingface", "no longer accepts your token")
	s.show(t, board, "token-revoked")
	awaitCardStatus(board, "huggingface", "Test failed")
	showPage(board, "checklist")
	press(board, "Replace token")
	setField(board, "Access token", s.hub.Token)
	s.hub.SetRevoked(false)
	confirm(t, board)
	awaitCardStatus(board, "huggingface", "Connected")
}

func (s undoing) changeGPUType(t *testing.T, board *browser.Page) {
	choose := func(first, fallback string) {
		openBudget(board)
		setField(board, "GPU type", first)
		setField(board, "Fallback GPU type", fallback)
		confirm(t, board)
	}
	choose("1A100.22V", "")
	awaitReason(t, board, "rehearsal", "GPU")
	choose(rentedType, "1A100.22V")
	awaitTick(t, board, "rehearsal")
}

func (s undoing) clearTimetable(t *testing.T, board *browser.Page) {
	var plan struct{ Steps []status.Step }
	s.admin(t, "/api/plan", &plan)
	for _, step := range plan.Steps {
		s.post(t, "/api/plan", map[string]any{"verb": "timetable/remove", "step": step.ID})
	}
	awaitReason(t, board, "timetable", "timetable-todo")
	s.planDay(t, board)
}

func (s undoing) disconnectBackups(t *testing.T, board *browser.Page) {
	disconnectCard(t, board, "backups")
	awaitReason(t, board, "backups", "Nothing is being backed up")
	awaitReason(t, board, "drill", "backups first")
	showPage(board, "activity")
	board.WaitText("Set up backups on the Connections page")
	s.enterBucket(t, board)
}

func (s undoing) emptyBucket(t *testing.T, board *browser.Page) {
	pressOnCard(board, "backups", "Back up now") // A backup that is still running would refill the bucket.
	board.WaitText("Backup complete.")
	for _, key := range s.bucket.Keys("") {
		s.bucket.Remove(key)
	}
	pressOnCard(board, "backups", "Test")
	awaitReason(t, board, "backups", "no longer contains your backups")
	awaitReason(t, board, "drill", "")
	awaitCardStatus(board, "backups", "Test failed")
	s.show(t, board, "bucket-emptied")
	s.createNewKit(t, board)
	awaitReason(t, board, "drill", "hasn't been tested")
	s.testRestore(t, board)
}

func (s undoing) disconnectNotifications(t *testing.T, board *browser.Page) {
	disconnectCard(t, board, "notifications")
	awaitReason(t, board, "notifications", "notifications-todo")
	s.connectNotifications(t, board)
}

func (s undoing) turnOffRenting(t *testing.T, board *browser.Page) {
	s.post(t, "/api/plan", map[string]any{"verb": "renting/off"})
	awaitReason(t, board, "gpu", "")
	e2e.Until(t, classTimeout, "nothing is left at Verda", func() bool { return len(s.account.Leftovers()) == 0 })
	openRenting(board)
	setField(board, "GPU type", rentedType)
	confirm(t, board)
	awaitTick(t, board, "gpu")
	showPage(board, "machines")
	rentOnDashboard(t, board, s.account)
}
