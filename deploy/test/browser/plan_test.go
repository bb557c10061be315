//go:build browser

package browser_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/chromedp/chromedp/kb"
)

// The evening before a class: a participant misses a node and asks for its pack; the instructor approves it,
// invites a machine, sees one fail, rehearses, plans the day and sets a budget.
func TestTheEveningBefore(t *testing.T) {
	t.Parallel()
	dir, hall := t.TempDir(), e2e.Hall(t)
	lay(t, dir+"/Film-Grain/__init__.py", []byte("import requests\nURL = 'https://grain.example.net'\n"))
	lay(t, dir+"/Film-Grain/requirements.txt", []byte("numpy<2\nopencv-python\n"))
	if out, err := exec.Command("sh", "-ec", "cd "+dir+"/Film-Grain; git init; git add .; git -c user.name=a -c user.email=a@example.net commit -ma").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"file://%s/Film-Grain":[["FilmGrain"],{}]}`, dir)
	}))
	defer registry.Close()
	version := cmp.Or(os.Getenv("COMFYUME_TEST_FRONTEND"), usual)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway,gpu", Hall: hall, Name: "mello", Args: []string{"--frontend-version", version, "--comfyui-url=sketch", "--gpu-price=90 EUR", "--pack-registry", registry.URL}})
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "verda", Args: []string{"--comfyui-version=0.29.0", "--comfyui-args=--cpu", "--share=/mnt/not-there"}})
	for i := range 20 {
		a.Client("user002").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(i, 8, "class")}, nil)
	}

	p := visit(t, a, "user001", "prefix", version, nil)
	p.CloseDialogs()
	p.WaitSettled()
	p.LoadGraph(`{"version":0.4,"last_node_id":1,"last_link_id":0,"links":[],"nodes":[{"id":1,"type":"FilmGrain","pos":[400,200],"size":[300,100],"flags":{},"order":0,"mode":0,"properties":{}}]}`)
	p.WaitText("The FilmGrain node isn't installed")
	keep(p, "pack-missing-"+version)
	p.Click("^Request node pack$")
	p.WaitText("Film-Grain: being checked")
	p = deskPage(t, a, "uploads")
	p.WaitText("Waiting for instructor approval")
	look(t, p, "pack-asked")

	board := instructor(t, a)
	push := func(label string) { // lines above it come and go
		wait(board, `[aria-label="`+label+`"]`)
		board.Text(`String(document.querySelector('[aria-label="` + label + `"]').click())`)
	}
	board.Screen(1440, 1900, false)
	showPage(board, "software")
	board.WaitText("nothing is mounted at /mnt/not-there")
	push("Review Film-Grain")
	board.WaitText("grain.example.net")
	look(t, board, "pack-review")
	board.Click("^Approve this commit$")
	board.WaitText("Environment: common")
	push("Strict mode for common")
	board.WaitText("you pay for that GPU time")
	look(t, board, "strict-mode")
	board.Click("^Turn on$")
	board.WaitText("Restarts between participants.")
	look(t, board, "software")
	push("Roll back common")
	board.WaitText("Node packs: none")
	press := func(words string) {
		board.Text(`String([...document.querySelectorAll("main button")].find((b) => b.textContent === "` + words + `").click())`)
	}
	showPage(board, "machines")
	chooseFrom(board, "Add a machine", "Connect your own")
	look(t, board, "invite-1")
	board.Click("^Generate setup script$")
	board.WaitText("#!/bin/bash")
	look(t, board, "invite-2")
	board.Type(kb.Escape)
	waitForNoDialog(t, board)
	chooseFrom(board, "Add a machine", "Connect your own")
	setField(board, "Machine type", "command")
	board.Click("^Generate setup script$")
	board.WaitText("node packs can expose one participant's files to another")
	board.Type(kb.Escape)

	board.ClickOn(`a[href="#plan"]`, 1)
	checkReadiness(board)
	board.WaitText("Not ready for class")
	closePanel(board)
	press("Plan the course")
	wait(board, ".estimate:not([aria-busy]) > b") // The estimate moves the buttons.
	board.Click("^Add to timetable$")
	wait(board, ".class-day")
	board.WaitText("Renting is off, so the workshop won't rent them.")
	press("Budget and GPUs")
	wait(board, `dialog [name="budget"]`)
	board.Type("200" + kb.Enter)
	awaitFigure(board, "Budget", "200.00 EUR")
	press("Rehearse")
	openFold(board, "Rehearsal report")
	openFold(board, "Cost breakdown")
	board.WaitText("Idle on paid machines")
	board.WaitText("Whole course")
	wait(board, `.list .split-figures`) // of a rehearsal run
	board.Text(`String(document.querySelectorAll("details").forEach((d) => (d.open = true)))`)
	board.Screen(1440, 2400, false)
	look(t, board, "plan")
	board.Screen(390, 3400, true)
	look(t, board, "plan-phone")
	quiet(t, board)
}

// Each timetable change shows the rented hours and their cost, and an evening step adds none.
func TestTheTimetableShowsRentedHoursAndCost(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t)
	account.AddForeign("mello", "CPU.4V.16G", 5*24*time.Hour) // The server has cost money since before the budget.
	_, board := startWithoutGPU(t, account)
	turnOnRenting(t, board)
	board.When(`/Verda FIN-03[^]*\d\.\d\d EUR/.test(document.querySelector("[data-machine=mello]")?.innerText)`)
	if got := board.Text(`[...document.querySelectorAll("button")].filter((b) => b.innerText === "Adopt").length + ""`); got != "0" {
		t.Errorf("%s instances can be adopted", got)
	}
	look(t, board, "server-at-verda")
	board.Screen(1440, 2200, false)
	board.ClickOn(`a[href="#plan"]`, 1)
	date := func(days int) string { return time.Now().AddDate(0, 0, days).Format(time.DateOnly) }
	const total = "The timetable rents up to 8.5 hours of machine time, costing about 17.23 EUR."

	press(board, "Plan the course")
	for label, value := range map[string]string{"First day": date(3), "Start time": "09:00", "End time": "17:00", "GPU machines": "1"} {
		setField(board, label, value)
	}
	board.WaitText("1 class day on")
	wait(board, settledForm+" .course-estimate")
	look(t, board, "timetable-estimate")
	estimated := board.Text(`document.querySelector("dialog .course-estimate p").textContent`)
	confirm(t, board)
	board.WaitText("Up to 8.5 hours of machine time to come")
	board.WaitText(estimated)
	board.WaitText(fmt.Sprintf("Expect to spend about %d EUR.", (expectedCents(t, board, ".totals")+50)/100))
	checkReadiness(board)
	board.When(fmt.Sprintf(`document.querySelector("#panel .course-estimate")?.textContent === %q`, estimated))
	look(t, board, "readiness-estimate")
	closePanel(board)
	look(t, board, "timetable-day")

	chooseFrom(board, "Actions for the timetable", "Add a step")
	for label, value := range map[string]string{"Step": "hands-off", "Date": date(2), "Time": "19:00"} {
		setField(board, label, value)
	}
	confirm(t, board)
	board.WaitText("Timetable updated, with no change to the rented hours. " + total)
	look(t, board, "timetable-evening")
	board.WaitText("Instructor only: only your jobs will start")
	board.When(`/09:00 to 17:00\s+1 GPU machine/.test(document.body.innerText)`)
	board.Screen(390, 3400, true)
	look(t, board, "timetable-phone")
	account.RequireClean(t)
	quiet(t, board)
}

// expectedCents returns the expected total among some figures, and checks that it and the rest make up the budget.
func expectedCents(t *testing.T, board *browser.Page, figures string) int {
	t.Helper()
	cents := readJSON[[]int](t, board, fmt.Sprintf(`document.querySelector(%q).innerText.replace(/Up to .*/, "")
		.match(/Expected in total\s+([\d.]+)[^]*Budget\s+([\d.]+) EUR\s+([\d.]+) EUR to spare/).slice(1).map((n) => Math.round(100 * n))`, figures))
	if cents[0]+cents[2] != cents[1] {
		t.Errorf("%s: %d cents expected and %d to spare, of a budget of %d", figures, cents[0], cents[2], cents[1])
	}
	return cents[0]
}
