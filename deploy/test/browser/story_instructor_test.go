//go:build browser

package browser_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// TestInstructorStory goes from the first sign-in through the checklist and a class to End course,
// with one GPU machine that is rented from the mock.
func TestInstructorStory(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	s := completeChecklist(t)
	s.play(t, s.board, storyStep{"new kit", s.replaceKit})
	// Sketch can finish a job between two updates of the dashboard, so only its result is certain to appear.
	s.play(t, s.board, s.classSteps(func(t *testing.T, template classTemplate, states []tileState) {
		if !slices.ContainsFunc(states, func(state tileState) bool { return state.Drawn == "result" }) {
			t.Errorf("%s: the tile never showed a result: %+v", template.name, states)
		}
	})...)
	s.play(t, s.board, storyStep{"plan the course", s.planCourse}, storyStep{"end course", s.endCourse})
}

// completeChecklist starts a new server, and does every step of its checklist.
func completeChecklist(t *testing.T, env ...string) *courseSetup {
	s := newCourseSetup(t, rented.NewAccount(t, "--comfyui-url=sketch"), env...)
	s.list = []classTemplate{{name: "harbour_image"}, {name: "harbour_video", video: true}}
	s.home, s.silent = filepath.Join(t.TempDir(), "ComfyUI"), true
	s.play(t, s.board, []storyStep{
		{"course and people", s.enterCourse},
		{"templates", s.uploadSketchTemplates},
		{"slow template", s.previewSlowTemplate},
		{"notifications", s.connectNotifications},
		{"backups", s.connectBackups},
		{"Verda", s.connectVerda},
		{"rehearse on a rental", s.tryOnGPU},
		{"rent for class", s.rentGPU},
		{"rehearse", s.rehearse},
		{"time per take", s.readTakeTimes},
		{"plan", s.planDay},
		{"restore drill", s.testRestore},
	}...)
	return s
}

// sketchWorkflow returns a small variant of an example, for harbour_image or harbour_video.
func sketchWorkflow(t *testing.T, name string) string {
	t.Helper()
	example := strings.Replace(name, "harbour", "../../../roles/gateway/templates/workflows/sketch_text_to", 1) + ".json"
	return strings.Replace(fileText(t, example), strconv.Itoa(overnightWidth), "256", 1)
}

func (s *courseSetup) uploadSketchTemplates(t *testing.T, board *browser.Page) {
	showPage(board, "templates")
	for _, template := range s.list {
		dropTemplateFiles(t, board, [2]string{template.name + ".json", sketchWorkflow(t, template.name)})
		wait(board, "dialog[open] .template-preview")
		confirm(t, board)
		wait(board, "[data-key="+template.name+"]")
	}
	awaitTick(t, board, "templates")
}

// previewSlowTemplate follows the offer of a faster version, and then adds neither.
func (s *courseSetup) previewSlowTemplate(t *testing.T, board *browser.Page) {
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{"dawn.json", fileText(t, slowTemplate)})
	board.WaitText("20 sampling steps (40 passes)")
	board.WaitText("takes 4 passes instead of 40")
	press(board, "Use the faster version")
	board.WaitText("Add Dawn Distilled")
	board.WaitText("4 sampling steps")
	board.Click("^Cancel$")
	waitFor(t, board, "the dialog has closed", `!document.querySelector("dialog[open]")`)
}

// readTakeTimes expects a time and a cost for each template, on the rented type of GPU.
func (s *courseSetup) readTakeTimes(t *testing.T, board *browser.Page) {
	waitFor(t, board, "each template has a time and cost per take", fmt.Sprintf(
		`[...document.querySelectorAll(".take-times:first-child td:last-child")].filter((td) => /\d s\s+\d\.\d{3} EUR/.test(td.innerText)).length === %d`, len(s.list)))
	board.WaitText("Fast kernels: unknown")
	s.show(t, board, "take-times")

	var file struct {
		PerTake []status.GPUTypeTimes `json:"per_take"`
	}
	if s.admin(t, "/api/diagnostics", &file); len(file.PerTake) != 1 || len(file.PerTake[0].Takes) != len(s.list) || file.PerTake[0].Takes[0].FirstCost == 0 {
		t.Errorf("the diagnostic file has the times %+v", file.PerTake)
	}
}

func (s *courseSetup) planDay(t *testing.T, board *browser.Page) {
	awaitTick(t, board, "rehearsal")
	beginStep(t, board, "timetable", "Plan the course")
	setField(board, "First day", time.Now().AddDate(0, 0, 3).Format(time.DateOnly))
	setField(board, "Start time", "09:00")
	setField(board, "End time", "13:00")
	setField(board, "GPU machines", "1")
	confirm(t, board)
	awaitTick(t, board, "timetable")
}

// planCourse replaces the day that planDay added with three weeks of classes, and moves one of them.
func (s *courseSetup) planCourse(t *testing.T, board *browser.Page) {
	monday := time.Now().AddDate(0, 0, 14)
	monday = monday.AddDate(0, 0, int(time.Monday-monday.Weekday()))
	date := func(days int, layout string) string { return monday.AddDate(0, 0, days).Format(layout) }
	waitForRows := func(n int) {
		t.Helper()
		waitFor(t, board, fmt.Sprint(n, " class days are listed"), fmt.Sprintf(`document.querySelectorAll(".class-day").length === %d`, n))
	}
	showPage(board, "plan")
	pressMatching(board, "^Actions for the class on ")
	pressMatching(board, "^Remove$")
	confirm(t, board)
	waitForRows(0)

	openBudget(board)
	setField(board, "Your currency", "AUD")
	setField(board, "Exchange rate", "1.65")
	confirm(t, board)
	chooseFrom(board, "Manage course", "Edit title")
	setField(board, "Start date", date(0, time.DateOnly))
	setField(board, "End date", date(18, time.DateOnly))
	confirm(t, board)
	board.WaitText(date(18, "2 January 2006"))
	press(board, "Plan the course")
	board.WaitText("15 class days from " + date(0, "Mon 2 Jan") + " to " + date(18, "Mon 2 Jan"))
	board.ClickOn("dialog[open] [name=tuesday]", 1)
	board.ClickOn("dialog[open] [name=thursday]", 1)
	setField(board, "End time", "13:00")
	setField(board, "GPU machines", "2")
	board.WaitText("9 class days from")
	board.WaitText("Only 1 of the 2 machines for each day will be rented")
	board.WaitText("The budget runs out before the last class ends")
	s.show(t, board, "plan-course")
	setField(board, "Number of machines", "2")
	board.WaitText("on 2 × H100")
	confirm(t, board)
	waitForRows(9)
	board.WaitText("Up to 81 hours of machine time")
	waitFor(t, board, "Costs warns about the budget",
		`[...document.querySelectorAll(".card")].some((card) => /^Costs[^]* AUD short/.test(card.innerText))`)

	press(board, "Actions for the class on "+date(2, "Monday 2 January"))
	pressMatching(board, "^Move$")
	setField(board, "Date", date(0, time.DateOnly))
	board.WaitText("overlaps another class")
	setField(board, "Date", date(3, time.DateOnly))
	setField(board, "Start time", "14:00")
	board.WaitText("The class for " + date(3, "Mon 2 Jan") + ", 14:00 to 18:00")
	setField(board, "Start time", "10:00")
	board.WaitText("The class for " + date(3, "Mon 2 Jan") + ", 10:00 to 13:00")
	s.show(t, board, "move-day")
	confirm(t, board)
	board.When(`/10:00 to 13:00\s+2 GPU machines/.test(document.body.innerText)`)
	chooseFrom(board, "Actions for the class on "+date(3, "Monday 2 January"), "Show steps")
	board.WaitText(date(3, "2 January") + ", 09:30")
	waitForRows(9)
	board.Screen(390, 3000, false)
	s.screenshot(board, "nine-days-phone")
	board.Screen(1440, 1800, false)
	s.screenshot(board, "nine-days")
	board.Screen(1440, 900, false)
}

// endCourse checks that a participant's open page turns to download only, and stops the rented machine's bill.
func (s *courseSetup) endCourse(t *testing.T, board *browser.Page) {
	showPage(board, "checklist")
	board.WaitText("All done")
	film := s.open(t, s.api.Base+"/workshop/film")
	film.WaitText("Raise hand")
	board.ClickOn(`a[href="#plan"]`, 1)
	chooseFrom(board, "Manage course", "End course")
	var view struct {
		Names map[string]string `json:"machine_names"`
	}
	s.admin(t, "/api/status", &view)
	machine := view.Names[s.account.Live()[0].Hostname]
	board.WaitText(machine)
	board.WaitText("any minimum rental time is over")
	s.screenshot(board, "end-course")
	confirm(t, board)
	board.WaitText("Download only")
	board.WaitText("Nothing scheduled.")
	film.WaitText("Course ended.")
	film.WaitText("Download all my work")
	s.screenshot(film, "course-ended")

	board.WaitText("Still paying")
	showPage(board, "machines")
	press(board, "Review costs")
	board.WaitText("Until the rented GPUs are released, you're paying")
	s.screenshot(board, "review-costs")
	press(board, "Release now: "+machine)
	board.WaitText("Release " + machine + "?")
	confirm(t, board)
	openFold(board, "Deleted")
	board.WaitText("Released on request")
	e2e.Until(t, classTimeout, "nothing is left at Verda", func() bool { return len(s.account.Leftovers()) == 0 })
	s.account.RequireClean(t)
	if errors := board.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("console errors: %q", errors)
	}
}
