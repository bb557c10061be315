//go:build browser

package browser_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
	"github.com/ahelme/comfyume/ui"
)

// lostServerClass loses its only server on the test tailnet, and continues on the standby. Its agent
// and api point at whichever machine is running the class.
type lostServerClass struct {
	*courseSetup
	// queue adds the participant's nth job.
	queue func(t *testing.T, n int)

	whole           *testing.T // owns the processes and tabs that outlive a step
	ingress         *controltest.Ingress
	server, standby *e2e.Agent
	spare           string
	film            *browser.Page
	killed          time.Time
	spent           int64
	saved           map[string][]byte // every take seen so far, by ID
}

func newLostServerClass(t *testing.T, account *rented.Account, env ...string) *lostServerClass {
	control, err := controltest.Start(controltest.Config{})
	requireOK(t, err)
	ingress, err := control.StartIngress(t.Context(), t.TempDir())
	requireOK(t, err)
	t.Cleanup(func() { requireOK(t, errors.Join(ingress.Close(), control.Close())) })
	env = append(env, "COMFYUME_NETWORK=tailnet", "COMFYUME_CONTROL_URL="+control.URL(), "COMFYUME_TS_CLIENT_SECRET="+control.ClientSecret())
	s := newCourseSetup(t, account, append(env, ingress.Env()...)...)
	s.browser = browser.NewBrowserBehind(t, ingress.ProxyURL())
	return &lostServerClass{courseSetup: s, whole: t, ingress: ingress, server: s.agent, saved: map[string][]byte{}}
}

func requireOK(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *lostServerClass) steps() []storyStep {
	return []storyStep{
		{"backups", c.connectBackups},
		{"add a standby", c.addStandby},
		{"start the class", c.startClass},
		{"lose the server", c.loseServer},
		{"take over", c.takeOver},
		{"finish the jobs", c.finishJobs},
		{"rent another machine", c.rentAnother},
		{"export", c.downloadAll},
		{"replace the server", c.replaceServer},
		{"hand back", c.handBack},
		{"end the class", c.endClass},
	}
}

func (c *lostServerClass) post(t *testing.T, path string, body, reply any) {
	t.Helper()
	(&e2e.Client{Base: c.agent.URL + "/admin/api/", User: "admin", Pass: "secret-admin"}).JSON(t, "POST", path, body, reply)
}

func (c *lostServerClass) command(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(runTool(t, e2e.Binary(t), append(args, "--state-dir", c.agent.StateDir)...))
}

func (c *lostServerClass) await(t *testing.T, what string, is func(status.View) bool) {
	t.Helper()
	e2e.Until(t, classTimeout, what, func() bool {
		var view status.View
		c.admin(t, "/api/status", &view)
		return is(view)
	})
}

func (c *lostServerClass) moveTo(a *e2e.Agent) { c.agent, c.api.Base = a, a.URL+"/"+c.api.User }

func (c *lostServerClass) note(t *testing.T, what string) {
	t.Helper()
	t.Logf("%3.0f s after the loss: %s", time.Since(c.killed).Seconds(), what)
}

func (c *lostServerClass) costs(t *testing.T) status.Costs {
	t.Helper()
	var plan status.Plan
	c.admin(t, "/api/plan", &plan)
	return plan.Costs
}

// awaitTakes waits for n takes, and checks that all earlier ones are unchanged.
func (c *lostServerClass) awaitTakes(t *testing.T, n int) {
	t.Helper()
	e2e.Until(t, 3*classTimeout, fmt.Sprintf("there are %d takes", n), func() bool { return len(c.takes(t)) >= n })
	for _, take := range c.takes(t) {
		content := download(t, c.api, take.File)
		if before, seen := c.saved[take.ID]; seen && !bytes.Equal(content, before) {
			t.Errorf("take %d has changed", take.N)
		}
		c.saved[take.ID] = content
	}
	if len(c.saved) != n {
		t.Fatalf("saw %d different takes, want %d", len(c.saved), n)
	}
}

// awaitTile waits for the nth take on the page. A shot with many takes only shows its latest.
func (c *lostServerClass) awaitTile(t *testing.T, n int) {
	c.film.In(t).When(fmt.Sprintf(`document.querySelectorAll(".tile[data-take]").length === %d || document.body.innerText.includes("Take %[1]d")`, n))
}

// followNotice opens the address that the participant's page offers, and signs in there.
func (c *lostServerClass) followNotice(t *testing.T, address string) {
	film := c.film.In(t)
	film.Goto(film.Text(fmt.Sprintf(`document.querySelector('a[href^=%q]').href`, address)))
	film.FillSignIn()
	film.Goto(address + "/" + c.api.User + "/workshop/film")
	wait(film, ".tile[data-take]")
}

func (c *lostServerClass) addStandby(t *testing.T, _ *browser.Page) {
	var invitation struct{ Command string }
	c.post(t, "standby/invite", struct{}{}, &invitation)
	key := regexp.MustCompile(`tskey-auth-[\w-]+`).FindString(invitation.Command)
	_, settings, _ := strings.Cut(invitation.Command, "--domain=")
	c.standby = e2e.Start(c.whole, e2e.Options{
		Roles: "gateway,queue", Name: "mac", Env: append(c.ingress.Env(), "COMFYUME_TS_AUTHKEY="+key),
		Args: append(regexp.MustCompile(`--[\w-]+=[^ ']+`).FindAllString(settings, -1), "--voter=never", "--network=tailnet"),
	})
	var err error
	c.spare, err = c.ingress.Certify(filepath.Join(c.standby.StateDir, "tailnet"), "mac")
	requireOK(t, err)
	c.post(t, "settings", map[string]string{"key": "spare-address", "value": "on"}, nil)
	c.await(t, "the spare address is open", func(v status.View) bool { return v.Head.SpareAddress == c.spare })
}

func (c *lostServerClass) startClass(t *testing.T, board *browser.Page) {
	pressOnCard(board, "verda", "Connect")
	setField(board, "Client ID", verdamock.ClientID)
	setField(board, "Client secret", verdamock.ClientSecret)
	confirm(t, board)
	c.post(t, "plan", status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{rentedType}}}, nil)
	start := time.Now().Add(10 * time.Minute)
	c.post(t, "plan", status.Order{Verb: "timetable/day", At: start.UnixMilli(), Until: start.Add(3 * time.Hour).UnixMilli(), N: 1}, nil)
	showPage(board, "machines")
	wait(board, "[data-machine^=comfyume-gpu][data-state=idle]")
	c.queue(t, 1)
	c.awaitTakes(t, 1)
	c.film = browser.Open(c.whole, browser.Options{URL: c.api.Base + "/workshop/film", User: c.api.User, Password: c.api.Pass, FrontendLabel: "participant", Browser: c.browser})
	waitForTiles(c.film.In(t), 1)
}

func (c *lostServerClass) loseServer(t *testing.T, _ *browser.Page) {
	c.command(t, "queue", "pause")
	for n := 2; n <= 4; n++ {
		c.queue(t, n)
		c.await(t, "the canvas has sent the job", func(v status.View) bool { return v.Counts.Waiting >= n-1 })
	}
	c.await(t, "the standby is ready", func(v status.View) bool {
		return v.Counts.Waiting >= 3 && v.Standbys[0].FilesBehind == 0 && len(v.Standbys[0].Lacks) == 0
	})
	c.spent = c.costs(t).Used
	c.command(t, "queue", "resume")
	c.moveTo(c.standby)
	c.await(t, "a job is running, with others waiting", func(v status.View) bool { return v.Counts.Running > 0 && v.Counts.Waiting > 0 })
	c.server.Kill()
	c.killed = time.Now()
	c.film.In(t).WaitText(c.spare)
	c.note(t, "the participant's page shows the spare address")
	c.screenshot(c.film.In(t), "server-lost")
}

func (c *lostServerClass) takeOver(t *testing.T, board *browser.Page) {
	board.Goto(c.command(t, "dashboard", "--no-browser"))
	board.WaitText("Stopped: ")
	c.note(t, "step 1, the dashboard command")
	press(board, "Take over")
	board.WaitText("What may be lost")
	c.note(t, "step 2, Take over")
	c.show(t, board, "take-over")
	board.ClickOn("dialog[open] [data-yes]", 1)
	wait(board, fmt.Sprintf(`dialog[open] .qr[aria-label$=%q]`, c.spare))
	c.note(t, "step 3, confirmed: the QR code is shown")
	c.followNotice(t, c.spare)
	c.note(t, "the participant has signed in at the spare address")
	board.When(`document.querySelector("dialog[open]").innerText.includes("per hour")`)
	c.show(t, board, "spare-address")
	closeDialog(t, board)
}

func (c *lostServerClass) finishJobs(t *testing.T, board *browser.Page) {
	c.awaitTakes(t, 4)
	c.awaitTile(t, 4)
	c.note(t, "all three jobs have finished")
	waitForBanner(t, board, "Running")
	c.show(t, board, "on-standby")
}

// rentAnother has the standby delete the server's machine. The timetable then needs a new one.
func (c *lostServerClass) rentAnother(t *testing.T, _ *browser.Page) {
	first := c.account.Live()[0]
	c.post(t, "plan", status.Order{Verb: "renting/release", Name: first.Hostname}, nil)
	e2e.Until(t, classTimeout, "the machine has been replaced", func() bool { live := c.account.Live(); return len(live) == 1 && live[0].ID != first.ID })
	if !strings.Contains(c.account.Live()[0].Script, c.spare) {
		t.Error("the new machine wasn't given the spare address")
	}
	c.queue(t, 5)
	c.awaitTakes(t, 5)
	if costs := c.costs(t); costs.Budget.Amount != 50e6 || costs.Used <= c.spent {
		t.Errorf("got %d used of %+v, want more than the %d before the loss", costs.Used, costs.Budget, c.spent)
	}
	c.await(t, "the standby has made a backup", func(v status.View) bool {
		return slices.ContainsFunc(v.Backups, func(b status.Backup) bool { return b.Node == "mac" && b.Made > c.killed.UnixMilli() && b.Missing == 0 })
	})
}

func (c *lostServerClass) downloadAll(t *testing.T, _ *browser.Page) {
	film := c.film.In(t)
	c.awaitTile(t, 5)
	downloads := film.SaveDownloads()
	chooseFilmAction(film, "Download all")
	var archives []string
	e2e.Until(t, classTimeout, "the export has been downloaded", func() bool {
		archives, _ = filepath.Glob(filepath.Join(downloads, "*.zip")) // The pattern is valid.
		return len(archives) == 1
	})
	if takes := unpack(t, []byte(fileText(t, archives[0])), filepath.Join(t.TempDir(), "ComfyUI")); len(takes) != 5 {
		t.Errorf("exported %q, want 5 takes", takes)
	}
	c.screenshot(film, "exported")
}

// replaceServer does what the installer does, without systemd: it restores from the kit, and joins as a new machine.
func (c *lostServerClass) replaceServer(t *testing.T, board *browser.Page) {
	dir, frontend := c.server.StateDir, filepath.Join(t.TempDir(), "frontend") // Unpacking it again is slow.
	requireOK(t, errors.Join(os.Rename(filepath.Join(dir, "frontend"), frontend), os.RemoveAll(dir)))
	runTool(t, "env", "-i", e2e.Binary(t), "backup", "restore", "--yes", "--env-file", writeTemp(t, []byte(c.kit)), "--state-dir", dir)
	requireOK(t, errors.Join(os.RemoveAll(filepath.Join(dir, "tailnet")), os.Rename(frontend, filepath.Join(dir, "frontend"))))
	c.server.Launch(t)
	board.WaitText("Hand back")
	c.note(t, "the replacement has joined")
}

func (c *lostServerClass) handBack(t *testing.T, board *browser.Page) {
	press(board, "Hand back")
	board.WaitText("Jobs keep running")
	c.show(t, board, "hand-back")
	c.queue(t, 6)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("The class is back on the main server")
	c.note(t, "the class has been handed back")
	c.show(t, board, "handed-back")
	c.film.In(t).WaitText("Continue at " + c.server.URL)
	c.screenshot(c.film.In(t), "back-to-the-usual-address")
	c.followNotice(t, c.server.URL)
	c.moveTo(c.server)
	c.awaitTakes(t, 6)
	c.standby.Stop(t)
	c.awaitTakes(t, 6)
}

func (c *lostServerClass) endClass(t *testing.T, board *browser.Page) {
	board.Goto(c.server.URL + "/admin/")
	board.FillSignIn()
	showPage(board, "activity")
	board.WaitText("took over on mac")
	board.WaitText("handed the class back to mello")
	showPage(board, "plan")
	const actions = `[aria-label^="Actions for the class on"]`
	wait(board, actions)
	board.ClickOn(actions, 1)
	board.Click("^End now")
	confirm(t, board)
	e2e.Until(t, classTimeout, "nothing is left billing", func() bool { return len(c.account.Leftovers()) == 0 })
	c.account.RequireClean(t)
	if all := c.account.Instances(); len(all) != 2 {
		t.Errorf("rented %d machines, want 2", len(all))
	}
	showPage(board, "machines")
	c.screenshot(board, "after-class")
}

func TestClassContinuesOnTheStandby(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	c := newLostServerClass(t, rented.NewAccount(t, "--comfyui-url=sketch"))
	c.queue = func(t *testing.T, n int) {
		c.api.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(n*0x203040%0xffffff, 64, 4, 4)}, nil)
	}
	c.play(t, c.board, storyStep{"people", c.addPeople})
	c.play(t, c.board, c.steps()...)
}

func TestTakeoverWithoutCertaintyOrASpareAddress(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{FrontendLabel: "takeover", URL: serveLesson(t, states()["lost"], pictures(), ui.Room{
		"GET /api/takeover":        answers(`{"allowed":true,"unconfirmed":"<b>no answer</b>","risks":["2 files."]}`),
		"POST /api/takeover":       answers(`{}`),
		"GET /api/takeover/status": answers(`{"taken_over":true,"standby":"mac"}`),
		"GET /api/plan":            answers(`{"costs":{"hour":{"EUR":2300000}},"renting":{"on":true,"connected":true}}`),
	})})
	press(p, "Take over")
	p.WaitText("<b>no answer</b>")
	keep(p, "takeover-unconfirmed")
	press(p, "Take over anyway")
	for _, text := range []string{"There is no spare address", "DNS record", "2.30 EUR per hour", "Turn off renting"} {
		p.WaitText(text)
	}
	keep(p, "takeover-no-spare-address")
}
