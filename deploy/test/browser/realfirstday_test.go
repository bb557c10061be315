//go:build real

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

const distilledTemplate = "ltx2_text_to_video_distilled"

// firstDay is a workshop whose only GPU machine is rented from the mock and runs a real ComfyUI.
type firstDay struct {
	*realClass
	account *rented.Account
	machine string
	hold    string // CorruptCudaContext waits while this file exists
}

// TestRealFirstDay goes from no machine to a video that plays, and back to no machine. Midway, one
// participant's job loses the CUDA context.
func TestRealFirstDay(t *testing.T) {
	d := &firstDay{realClass: &realClass{classFixture: newClassFixture(t)}}
	d.addFaultyPack(t)
	d.account = rented.NewAccount(t, "--comfyui-dir", d.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t), "--models-dir", d.models)
	d.account.Env = append(d.account.Env, "USER_CREDENTIALS_USER003=user003:secret-three")
	d.agent, d.board = startWithoutGPU(t, d.account, "--templates", d.templates)
	d.api, d.browser = d.agent.Client("user001"), browser.NewBrowser(t)

	d.rent(t)
	p := d.open(t, card(t, d.agent, "user001"))
	p.Click("^Open ComfyUI instead$")
	p.WaitAppReady()
	p.CloseDialogs()
	p.OpenWorkflow(distilledTemplate + ".json")
	p.WaitQuiet()
	d.runDraft(t, p, classTemplate{name: distilledTemplate, video: true})
	keep(p, "first-day-3-video")
	d.requireGPUCheckBeforeJobs(t)
	d.loseCUDAContext(t, p)
	p.Goto("about:blank") // the stock page keeps a processor busy
	d.release(t)

	p.Goto(d.api.Base + "/workshop/film")
	clickTile(p, "Take 2")
	waitFor(t, p, "the video has loaded", `document.querySelector(".player video")?.readyState >= 2`)
	p.ClickOn(`.player [aria-label="Play"]`, 1)
	waitFor(t, p, "the video plays with audio after its machine was deleted",
		`((v) => v.played.length && v.played.end(0) - v.played.start(0) > 0.5 && v.videoWidth > 0 && v.webkitAudioDecodedByteCount > 0)(document.querySelector(".player video"))`)
	keep(p, "first-day-8-playing")
	d.account.RequireClean(t)
	quiet(t, d.board)
}

func (d *firstDay) addFaultyPack(t *testing.T) {
	source, err := os.ReadFile("../e2e/testdata/packs/cuda_fault_nodes/__init__.py")
	if err != nil {
		t.Fatal(err)
	}
	d.hold = filepath.Join(d.models, "hold") // not in the pack, because jobs run from a copy of it
	lay(t, d.hold, nil)
	pack := d.folder(t, "ComfyUI/custom_nodes/cuda_fault_nodes")
	lay(t, filepath.Join(pack, "__init__.py"), fmt.Appendf(source, "HOLD = %q\n", d.hold))
	runTool(t, "chmod", "-R", "a+rX", pack)
}

func (d *firstDay) rent(t *testing.T) {
	turnOnRenting(t, d.board)
	d.account.RequireClean(t)
	d.machine = rentOnDashboard(t, d.board, d.account)
	if image := d.account.Live()[0].Image; image != "24.04.cuda13.0" {
		t.Errorf("ordered the image %q, want Ubuntu 24.04 with CUDA 13.0 under its current name", image)
	}
	keep(d.board, "first-day-1-ordered")
	e2e.Until(t, classTimeout, "the video template can run", func() bool {
		type template struct {
			Name string
			Runs []string
		}
		var view struct{ Templates []template }
		d.admin(t, "/api/status", &view)
		return slices.ContainsFunc(view.Templates, func(one template) bool { return one.Name == distilledTemplate && len(one.Runs) > 0 })
	})
	keep(d.board, "first-day-2-ready")
}

func (d *firstDay) requireGPUCheckBeforeJobs(t *testing.T) {
	log := runTool(t, e2e.Binary(t), "worker", "log", d.machine+"/0", "--lines=2000", "--state-dir", d.agent.StateDir)
	if before, _, ran := strings.Cut(log, "got prompt"); !ran || !strings.Contains(before, "GPU check passed: CPU, PyTorch") {
		t.Errorf("the log does not show a passed GPU check before the first job:\n%s", log)
	}
}

// loseCUDAContext lets user002's job break ComfyUI while the page's video and another job are queued behind it.
func (d *firstDay) loseCUDAContext(t *testing.T, p *browser.Page) {
	culprit, bystander := d.agent.Client("user002"), d.agent.Client("user003")
	bystander.Pass = "secret-three"
	fault := submitGraph(t, culprit, e2e.Graph{"1": {Class: "CorruptCudaContext", Inputs: map[string]any{"seconds": 0}}})
	d.board.ClickOn(`a[href="#class"]`, 1)
	d.board.WaitText("user002: API workflow")
	p.Text(fmt.Sprintf(editScript, "The last ferry leaves at dusk", "8000"))
	p.QueueByButton()
	d.board.WaitText("1 job waiting")
	other := submitGraph(t, bystander, e2e.Inverted(1, 8, "other"))
	d.board.WaitText("2 jobs waiting")
	keep(d.board, "first-day-4-queued")
	if err := os.Remove(d.hold); err != nil {
		t.Fatal(err)
	}

	if result, told := awaitResult(t, culprit, fault); result != "error" || !strings.Contains(told, "The GPU failed during this job") {
		t.Errorf("the job that broke ComfyUI ended with %s: %s", result, told)
	}
	keep(d.board, "first-day-5-failed")
	if result, told := awaitResult(t, bystander, other); result != "success" {
		t.Errorf("a bystander's job ended with %s: %s", result, told)
	}
	e2e.Until(t, classTimeout, "the second video has finished in the page", func() bool {
		frames := p.Frames().Types
		if frames["execution_error"] > 0 {
			t.Fatalf("a bystander was shown an error: %s", p.DialogText())
		}
		return frames["execution_success"] == 2 && len(d.takes(t)) == 2
	})
	keep(p, "first-day-6-second-video")
}

func (d *firstDay) release(t *testing.T) {
	showPage(d.board, "machines")
	chooseFrom(d.board, "Actions for "+rowName(d.board, d.machine), "Release")
	confirm(t, d.board)
	openFold(d.board, "Deleted")
	d.board.WaitText("Released on request")
	d.board.WaitText("No GPU is connected")
	if all := d.account.Instances(); len(all) != 1 {
		t.Errorf("got %d instances, want one machine for the whole day", len(all))
	}
	keep(d.board, "first-day-7-deleted")
}

func submitGraph(t *testing.T, c *e2e.Client, graph e2e.Graph) (id string) {
	t.Helper()
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph}, &accepted)
	return accepted.ID
}

// awaitResult waits through up to two restarts of ComfyUI, and returns a job's status and messages.
func awaitResult(t *testing.T, c *e2e.Client, id string) (result, told string) {
	t.Helper()
	var history map[string]struct {
		Status struct {
			Result   string `json:"status_str"`
			Messages []any
		}
	}
	e2e.Until(t, 2*classTimeout, c.User+"'s job has ended", func() bool {
		c.JSON(t, "GET", "/history/"+id, nil, &history)
		return len(history) > 0
	})
	return history[id].Status.Result, fmt.Sprint(history[id].Status.Messages)
}
