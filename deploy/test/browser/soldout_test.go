//go:build browser

package browser_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// troubledClass loses its GPU type, then its location, and then its machine.
type troubledClass struct {
	*courseSetup
	// queue adds the participant's nth job. After the first, no machine is running at the time.
	queue func(t *testing.T, n int)
}

func (c troubledClass) steps() []storyStep {
	return []storyStep{{"type sold out", c.sellOutType}, {"location sold out", c.sellOutLocation}, {"machines dead", c.killMachines}, {"nothing left", c.stopRenting}}
}

func (c troubledClass) order(t *testing.T, o status.Order) {
	t.Helper()
	admin := &e2e.Client{Base: c.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
	admin.JSON(t, "POST", "/api/plan", o, nil)
}

func (c troubledClass) awaitTake(t *testing.T, board *browser.Page, n int) {
	t.Helper()
	e2e.Until(t, 3*classTimeout, "the waiting job has made a take", func() bool { return len(c.takes(t)) == n })
	waitForBanner(t, board, "Running")
}

// sellOutType starts with settings as a release saved them, which rent nothing else until she agrees.
func (c troubledClass) sellOutType(t *testing.T, board *browser.Page) {
	c.order(t, status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{MaxMachines: 2, Types: []string{rentedType}, Volume: "models"}})
	c.account.SetStock(rentedType, "", false, false)
	start := time.Now().Add(10 * time.Minute)
	c.order(t, status.Order{Verb: "timetable/day", At: start.UnixMilli(), Until: start.Add(3 * time.Hour).UnixMilli(), N: 1})
	showPage(board, "machines")
	waitForBanner(t, board, "Stopped: can't rent a GPU")
	showAttention(board)
	board.WaitText("In stock: 1 × ")
	c.show(t, board, "type-sold-out")
	if all := c.account.Instances(); len(all) > 0 {
		t.Fatalf("rented %+v before she agreed", all)
	}
	press(board, "Allow other GPUs")
	board.When(`document.querySelector("dialog[open] [name=price]")?.value`)
	c.show(t, board, "allow-other-gpus")
	confirm(t, board)
	wait(board, "[data-machine^=comfyume-gpu][data-state=idle]")
	c.queue(t, 1)
	c.awaitTake(t, board, 1)
	if live := c.account.Live(); len(live) != 1 || live[0].Location != "FIN-02" || len(live[0].Volumes) != 2 {
		t.Fatalf("got %+v, want one machine with the shared volume", live)
	}
}

func (c troubledClass) sellOutLocation(t *testing.T, board *browser.Page) {
	c.account.SetStock("", "FIN-02", false, false)
	c.account.Reclaim(c.account.Live()[0].ID)
	c.queue(t, 2)
	c.order(t, status.Order{Verb: "renting/refresh"})
	c.awaitTake(t, board, 2)
	board.WaitText("FIN-02 had nothing suitable within your price")
	c.show(t, board, "location-sold-out")
	showPage(board, "plan")
	chooseFrom(board, "Actions for the rehearsal", "Rehearse on a newly rented GPU")
	board.WaitText("It will run without your shared volume")
	c.show(t, board, "rehearsal-elsewhere")
	closeDialog(t, board)
	showPage(board, "machines")
	if live := c.account.Live(); len(live) != 1 || live[0].Location == "FIN-02" || len(live[0].Volumes) != 1 || live[0].Spot {
		t.Fatalf("got %+v, want one on-demand machine without the shared volume", live)
	}
}

func (c troubledClass) killMachines(t *testing.T, board *browser.Page) {
	dead := c.account.Live()[0].Hostname
	c.account.KillAgents()
	awaitMachineState(board, dead, "not-responding")
	c.queue(t, 3)
	waitForBanner(t, board, "Stopped: GPUs not responding")
	c.show(t, board, "machines-dead")
	c.awaitTake(t, board, 3)
	board.WaitText("Replaces " + rowName(board, dead))
	c.show(t, board, "machines-replaced")
}

func (c troubledClass) stopRenting(t *testing.T, _ *browser.Page) {
	c.order(t, status.Order{Verb: "renting/off"})
	e2e.Until(t, classTimeout, "everything has been deleted", func() bool { return len(c.account.Leftovers()) == 0 })
	c.account.RequireClean(t)
	if all := c.account.Instances(); len(all) != 3 {
		t.Errorf("rented %d machines, want 3", len(all))
	}
}

func TestClassContinuesWhenGPUsSellOutOrDie(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	s := newCourseSetup(t, account, account.Env...)
	s.api = s.agent.Client("user001")
	class := troubledClass{s, func(t *testing.T, n int) {
		s.api.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(n, 8, 1, 1)}, nil)
	}}
	s.play(t, s.board, class.steps()...)
}
