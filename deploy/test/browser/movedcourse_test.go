//go:build browser

package browser_test

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/ui"
)

func TestTimetableFollowsTheCourse(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	_, board := startWithoutGPU(t, rented.NewAccount(t))
	turnOnRenting(t, board)
	setZone := func(name string) {
		press(board, "Settings")
		board.Click("^Workshop settings")
		setField(board, "Time zone", name)
		press(board, "Save")
	}
	setDates := func(start, end string) {
		showPage(board, "plan")
		chooseFrom(board, "Manage course", "Edit title")
		setField(board, "Start date", start)
		setField(board, "End date", end)
		press(board, "Save")
	}
	decline := func() {
		press(board, "Not now")
		waitForNoDialog(t, board)
	}
	setZone("UTC")
	waitForNoDialog(t, board)
	setDates("2099-01-05", "2099-01-09")
	board.WaitText("9 January 2099")
	waitForNoDialog(t, board)
	press(board, "Plan the course")
	board.WaitText("5 class days from Mon 5 Jan")
	confirm(t, board)
	awaitTick(t, board, "timetable")

	setDates("2099-01-19", "2099-01-22")
	board.WaitText("Mon 5 Jan, 09:00 to 17:00: move to Mon 19 Jan, 09:00 to 17:00")
	board.WaitText("Fri 9 Jan, 09:00 to 17:00: remove, because it doesn't fit in the course")
	look(t, board, "move-days-offer")
	decline()
	waitFor(t, board, "the timetable gives the cost of the old days",
		`[...document.querySelectorAll(".card")].some((card) => /^Timetable[^]*5 class days outside.*will cost about/.test(card.innerText))`)
	look(t, board, "days-outside-course")
	awaitReason(t, board, "timetable", "5 class days outside the course's dates")
	press(board, "Move class days")
	board.WaitText("4 class days, with 1 more removed")
	confirm(t, board)
	awaitTick(t, board, "timetable")

	setZone("Australia/Melbourne")
	board.WaitText("Mon 19 Jan, 20:00 to 04:00: move to Mon 19 Jan, 09:00 to 17:00")
	decline()
	awaitReason(t, board, "timetable", "now starting with Mon 19 Jan, 20:00 to 04:00")
	press(board, "Keep times")
	board.WaitText("GPUs will be running at night")
	look(t, board, "keep-times")
	confirm(t, board)
	awaitTick(t, board, "timetable")

	setDates("2099-01-19", "2099-01-21")
	decline()
	awaitReason(t, board, "timetable", "1 class day outside")
	press(board, "Remove days")
	board.WaitText("Thu 22 Jan, 20:00 to 04:00: remove")
	confirm(t, board)
	awaitTick(t, board, "timetable")
}

// A server reports this condition after 30 minutes, which package day tests in virtual time.
func TestUnattendedClassHasAButtonThatEndsIt(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	var sent atomic.Pointer[status.Order]
	plan := ui.Room{"POST /api/plan": func(w http.ResponseWriter, r *http.Request) {
		var o status.Order
		if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
			t.Error(err)
		}
		sent.Store(&o)
		answers(`{"words":"Ended the class."}`)(w, r)
	}}
	board := browser.Open(t, browser.Options{FrontendLabel: "unattended", URL: serveLesson(t, func(v *status.View) {
		v.Attention = []status.Problem{condition.ClassUnattended.New(condition.Args{Name: "1-2", Detail: "nobody has signed in"})}
		v.Classroom.Dailies = status.Dailies{Waiting: 3, People: 2}
	}, pictures(), plan)})
	showAttention(board)
	press(board, "End class")
	board.WaitText("3 overnight renders waiting from 2 people")
	becomes(t, board, `String(/steps/.test(document.querySelector("dialog").innerText))`, "false")
	press(board, "End without scheduling")
	board.WaitText("Ended the class.")
	if o := sent.Load(); o.Verb != status.VerbRemoveDay || o.Name != "1-2" {
		t.Errorf("the button sent %+v", o)
	}
}
