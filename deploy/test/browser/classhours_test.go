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

func TestExtendingAClass(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	s := newCourseSetup(t, account, account.Env...)
	s.setZone(t, s.board)
	s.addPeople(t, s.board)
	account.SetBalance(8) // too little for four days of the volume and a machine's last job
	class := troubledClass{courseSetup: s}
	class.order(t, status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{rentedType}, Volume: "models"}})
	s.planClassThatIsWindingDown(t)
	s.board.WaitText("no more GPUs can be rented")
	s.show(t, s.board, "class-low-balance")
	showAttention(s.board)
	press(s.board, "Keep renting")
	s.board.WaitText("tops up automatically")
	look(t, s.board, "keep-renting")
	confirm(t, s.board)
	s.board.Reload()
	s.extendAndEndClass(t)
	if errors := s.board.ConsoleErrors(); len(errors) > 0 { // The dialog's first estimate is refused, since the class lasts only ten minutes.
		t.Errorf("the page complains: %q", errors)
	}
}

func (s *courseSetup) planClassThatIsWindingDown(t *testing.T) {
	now := time.Now()
	troubledClass{courseSetup: s}.order(t, status.Order{Verb: "timetable/day", At: now.Add(-time.Hour).UnixMilli(), Until: now.Add(10 * time.Minute).UnixMilli(), N: 1})
	showPage(s.board, "class")
}

func (s *courseSetup) extendAndEndClass(t *testing.T) {
	board := s.board
	e2e.Until(t, classTimeout, "the class has its GPU, and is winding down", func() bool {
		return board.Read(`String(/^Wind down/.test(document.querySelector("#bar h1")?.textContent) && Boolean(document.querySelector(".gpus .gpu")))`) == "true"
	})
	board.When(`document.querySelector("#bar [data-way-out]").innerText === "Extend"`)
	s.show(t, board, "class-winding-down")
	machines := len(s.account.Instances())

	zone, err := time.LoadLocation(classZone)
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(time.Hour).In(zone).Format("15:04")
	press(board, "Extend")
	setField(board, "End time", end)
	board.WaitText("This change adds about")
	s.show(t, board, "class-extend")
	confirm(t, board)
	waitForBanner(t, board, "Running")
	board.When(`/Ends ` + end + `\s+[\d.]+ (EUR|AUD) spent/.test(document.querySelector("#bar").innerText)`)
	for _, width := range []int64{1024, 1280, 1440} {
		board.Screen(width, 900, false)
		if height := readJSON[int](t, board, `document.querySelector("#bar").offsetHeight`); height > 64 || board.Overflow() != "" {
			t.Errorf("at a width of %d, the bar is %d pixels high, or too wide", width, height)
		}
	}
	s.show(t, board, "class-extended")
	look(t, board, "class-hours")
	if all, live := s.account.Instances(), s.account.Live(); len(all) != machines || len(live) != 1 {
		t.Errorf("the machine was replaced or released: %+v", all)
	}

	film := browser.Open(t, browser.Options{URL: s.api.Base + "/workshop/film", User: s.api.User, Password: s.api.Pass, FrontendLabel: "film"})
	wait(film, ".prompt-bar")
	press(board, "End class")
	confirm(t, board)
	board.When(`/Ended \d+:\d+[^]*Extend/.test(document.querySelector("#bar").innerText)`)
	s.show(t, board, "class-ended")
	e2e.Until(t, classTimeout, "everything has been deleted", func() bool { return len(s.account.Leftovers()) == 0 })
	film.WaitText("Class has ended.")
	keep(film, "film-class-ended")
}
