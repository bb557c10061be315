//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

const rentedType = "1H100.80S.30V"

// setField enters a value in the open dialog's field whose label starts with a text.
func setField(p *browser.Page, label, value string) {
	wait(p, "dialog[open] label")
	p.Text(fmt.Sprintf(`((field) => {
		field.value = %q;
		field.dispatchEvent(new Event("input"));
		return "";
	})([...document.querySelectorAll("dialog[open] label")].find((l) => l.textContent.startsWith(%q)).control)`, value, label))
}

// confirm presses the open dialog's main button and waits for the dialog to close.
func confirm(t *testing.T, p *browser.Page) {
	t.Helper()
	p.When(`!document.querySelector("dialog[open] :is(.estimate, .renting-form)[aria-busy]")`) // Their answers move the buttons.
	p.ClickOn("dialog[open] [data-yes]", 1)
	waitForNoDialog(t, p)
}

func waitForNoDialog(t *testing.T, p *browser.Page) {
	t.Helper()
	e2e.Until(t, time.Minute, "the dialog has closed", func() bool { return p.Read(`String(document.querySelector("dialog"))`) == "null" })
}

func closeDialog(t *testing.T, p *browser.Page) {
	t.Helper()
	p.ClickOn(`dialog[open] [aria-label="Close"]`, 1)
	waitForNoDialog(t, p)
}

// startWithoutGPU starts a server that is connected to the account, and opens its Machines page.
func startWithoutGPU(t *testing.T, account *rented.Account, args ...string) (*e2e.Agent, *browser.Page) {
	t.Helper()
	account.AddSharedVolume("models", "FIN-02", 200)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", Env: account.Env, Args: args})
	board := instructor(t, a)
	board.Screen(1440, 1500, false)
	showPage(board, "machines")
	board.WaitText("No GPU is connected")
	return a, board
}

func turnOnRenting(t *testing.T, board *browser.Page) {
	t.Helper()
	openRenting(board)
	setField(board, "Budget", "50")
	board.WaitText("GPUs keep billing while your server is down")
	setField(board, "GPU type", rentedType)
	setField(board, "Fallback GPU type", "1A100.22V")
	setField(board, "Number of machines", "1")
	look(t, board, "renting-settings")
	confirm(t, board)
	awaitFigure(board, "Machines", "1")
	showPage(board, "machines")
}

// rentOnDashboard rents the preferred type and returns the machine's name.
func rentOnDashboard(t *testing.T, board *browser.Page, account *rented.Account) string {
	t.Helper()
	chooseFrom(board, "Add a machine", "Rent from Verda")
	board.WaitText("Minimum rental time")
	look(t, board, "renting-rent")
	confirm(t, board)
	live := account.Live()
	if len(live) != 1 || live[0].Type != rentedType || live[0].Location != "FIN-02" || len(live[0].Volumes) != 2 || !strings.Contains(live[0].Script, "verda.invalid:/models-") {
		t.Fatalf("got %+v, want one H100 with the shared volume", live)
	}
	board.WaitText("Kept at your request")
	return live[0].Hostname
}

// In a browser only: no machine, a rented one, a finished job, and no machine again.
func TestRentingFromTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	account.SetStock("1H200.141S.44V", "", false, false)
	account.AddForeign("forgotten", "1L40S.20V", 10*time.Hour)
	a, board := startWithoutGPU(t, account, "--frontend-version", usual)

	board.ClickOn(`a[href="#plan"]`, 1)
	openBudget(board)
	setField(board, "Your currency", "AUD")
	setField(board, "Exchange rate", "1.65")
	confirm(t, board)
	openRenting(board)
	openFold(board, "Advanced")
	openFold(board, "Prices and stock")
	board.WaitText("1.88 AUD")
	board.WaitText("Only as spot: FIN-02, FIN-01, FIN-03")
	look(t, board, "renting-types")
	closeDialog(t, board)
	showAttention(board)
	board.WaitText("the instance forgotten, which isn't part of the workshop")
	closePanel(board)

	turnOnRenting(t, board)
	chooseFrom(board, "Add a machine", "Rent from Verda")
	openFold(board, "Advanced")
	press(board, "Show the API calls")
	board.WaitText("POST /instances")
	keep(board, "renting-dry-run") // look would object to the ids in the calls
	closeDialog(t, board)
	account.RequireClean(t)

	name := rentOnDashboard(t, board, account)
	awaitMachineState(board, name, "idle")
	p := visit(t, a, "user001", "prefix", usual, nil)
	p.CloseDialogs()
	p.LoadGraph(smallImageWorkflow)
	p.QueueByButton()
	p.WaitFrame("execution_success", 1)
	p.Goto("about:blank") // the stock page keeps a processor busy
	look(t, board, "renting-running")
	board.Screen(390, 2600, true)
	look(t, board, "renting-phone")
	board.Screen(1440, 1500, false)

	chooseFrom(board, "Actions for "+rowName(board, name), "Release")
	confirm(t, board)
	openFold(board, "Deleted")
	board.WaitText("Released on request")
	account.RequireClean(t)
	board.WaitText("No GPU is connected")
	board.WaitText("Standing by")
	showAttention(board)
	e2e.Until(t, time.Minute, "the page doesn't warn about the deleted machine, or about having no GPU", func() bool {
		text := board.Read("document.body.innerText")
		return !strings.Contains(text, "responding") && !strings.Contains(text, "GPUs are connected")
	})
	look(t, board, "renting-deleted")
	if n := len(account.Instances()); n != 2 {
		t.Errorf("the account has had %d instances, want the foreign one and one more", n)
	}
	var takes struct{ Takes []struct{ File e2e.Image } }
	a.Client("user001").JSON(t, "GET", "/workshop/takes", nil, &takes)
	if len(takes.Takes) != 1 {
		t.Fatalf("got %d takes after the machine was deleted, want 1", len(takes.Takes))
	}
	requireStored(t, a, takes.Takes[0].File)

	board.ClickOn(`a[href="#plan"]`, 1)
	awaitFigure(board, "Budget", "50.00 AUD")
	unfoldAll(board)
	for _, line := range []string{"GPU 1", "forgotten", "models"} {
		e2e.Until(t, time.Minute, "the cost breakdown lists "+line, func() bool {
			return strings.Contains(board.Read(`[...document.querySelectorAll("details table")].map((e) => e.textContent).join()`), line)
		})
	}
	board.Screen(1440, 2200, false)
	look(t, board, "renting-costs")
	quiet(t, board)
}

func unfoldAll(p *browser.Page) {
	p.Text(`document.querySelectorAll("details").forEach((d) => { d.open = true }), ""`)
}

// requireStored downloads a result of user001.
func requireStored(t *testing.T, a *e2e.Agent, file e2e.Image) []byte {
	t.Helper()
	query := url.Values{"filename": {file.Filename}, "subfolder": {file.Subfolder}, "type": {"output"}}
	code, _, content, err := a.Client("user001").Do("GET", "/view?"+query.Encode(), nil)
	if err != nil || code != http.StatusOK || len(content) == 0 {
		t.Fatalf("download %s: HTTP %d, %v", file.Filename, code, err)
	}
	return content
}

const smallImageWorkflow = `{"version":0.4,"last_node_id":2,"last_link_id":1,"links":[[1,1,0,2,0,"IMAGE"]],"nodes":[
{"id":1,"type":"EmptyImage","pos":[100,200],"size":[300,130],"flags":{},"order":0,"mode":0,"properties":{},"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":[64,64,1,0]},
{"id":2,"type":"SaveImage","pos":[500,200],"size":[300,100],"flags":{},"order":1,"mode":0,"properties":{},"inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["rented"]}]}`
