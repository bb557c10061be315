//go:build browser

package browser_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
)

// One page shows a class of twenty with an instructor, two namesakes and a paused person.
func TestDashboardTellsPeopleApart(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{FrontendLabel: "people", URL: serveLesson(t, func(v *status.View) {
		v.People[3].Title = v.People[0].Title
		v.People = append(v.People, status.Person{Name: "instructor", Title: "instructor", Instructor: true})
		v.Classroom.Handouts[0].Opened = append(v.Classroom.Handouts[0].Opened, "instructor")
		v.Classroom.Lesson = &status.Lesson{Name: strings.Repeat("Wide light", 6)}
		v.Head.Stopped = &status.Stop{Cause: status.StopPeopleHeld, Short: "waiting jobs are paused", What: "Jonas is paused."}
	}, pictures())})
	p.Screen(1280, 800, false)
	p.WaitText("user004: Mara Lindqvist") // A tile has no room for the end of a long name.
	if outside := p.Text(`[...document.querySelectorAll("#bar button")].filter((b) => b.getBoundingClientRect().right > innerWidth).map((b) => b.innerText).join()`); outside != "" {
		t.Errorf("a long lesson name pushes %s off the screen", outside)
	}
	look(t, p, "bar-with-lesson")
	p.ClickOn("#bar [data-lesson]", 1)
	p.WaitText("A lesson can't be resumed.")
	closeDialog(t, p)
	if bar := p.Text(`document.querySelector("#bar h1").innerText + "|" + document.querySelector("#bar [data-way-out]").innerText`); bar != "Waiting jobs are paused|Pause" {
		t.Errorf("while one person is paused, the bar shows %q", bar)
	}
	press(p, "More class actions")
	p.Click("^Sent workflows")
	p.WaitText("Opened by 3 of 20")
	closeDialog(t, p)

	showPage(p, "people")
	chooseFrom(p, "Actions for everyone", "New sign-in cards")
	p.WaitText("Create new sign-in cards for 20 people?")
	p.WaitText("The QR codes on the current cards will stop working.")
	closeDialog(t, p)
	press(p, "Actions for instructor")
	p.WaitText("Sign out everywhere")
	if menu := p.Text(`document.querySelector(".menu:popover-open").innerText`); strings.Contains(menu, "Block") || strings.Contains(menu, "Remove") {
		t.Errorf("the instructor's own menu offers %q", menu)
	}

	showPage(p, "queue")
	p.WaitText("Mara Lindqvist (user001)")
	p.Text(`document.querySelector("main thead [type=checkbox]").click(), ""`)
	p.WaitText("16 jobs selected")
	p.Text(`((filter) => (filter.value = "user004", filter.dispatchEvent(new Event("input")), ""))(document.querySelector("#filter"))`)
	p.WaitText("2 jobs selected")
}

func TestALongPauseReasonFitsTheBar(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	why := strings.Repeat("Back after lunch. ", 6) + strings.Repeat("W", 90)
	p := browser.Open(t, browser.Options{FrontendLabel: "pause", URL: serveLesson(t, func(v *status.View) {
		v.Head.Paused, v.Head.Pauses = true, []status.Pause{{Scope: "all", Actor: "admin", Why: why, At: v.Now}}
		v.Classroom.Lesson = &status.Lesson{Name: strings.Repeat("Wide light", 6)}
	}, pictures())})
	p.WaitText("Paused by admin")
	const layout = `((bar, line) => bar.offsetHeight <= 64 && line.offsetHeight <= 60 && line.scrollWidth <= line.clientWidth &&
		bar.lastElementChild.getBoundingClientRect().right <= innerWidth ? line.firstChild.title : "crowded")(document.querySelector("#bar"), document.querySelector("#bar p"))`
	for _, page := range []string{"class", "queue"} {
		showPage(p, page)
		if got := p.Text(layout); got != why {
			t.Errorf("on %s, the bar is crowded or lacks the whole reason: %q", page, got)
		}
	}
	look(t, p, "long-pause")
}
