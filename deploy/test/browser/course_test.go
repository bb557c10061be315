//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The instructor names, ends and archives a course, and restores one participant into the next.
func TestCourseIsEndedArchivedAndRestored(t *testing.T) {
	t.Parallel()
	a := start(t, usual, "--backup-to=dir:"+t.TempDir())
	show := func(p *browser.Page, name string) {
		if os.Getenv("COMFYUME_SCREENSHOTS") != "" {
			everywhere(t, p, "course-"+name)
		}
	}
	fill := func(p *browser.Page, name, value string) {
		wait(p, fmt.Sprintf("dialog input[name=%s]", name))
		p.Text(fmt.Sprintf(`document.querySelector("dialog input[name=%s]").value = %q`, name, value))
	}
	confirm := func(p *browser.Page) {
		wait(p, "dialog [data-yes]")
		p.Text(`document.querySelector("dialog [data-yes]").click(), ""`)
	}
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0x305070, 64, 0, 2)}, nil)
	if out, err := exec.CommandContext(t.Context(), e2e.Binary(t), "backup", "init", "--state-dir", a.StateDir).CombinedOutput(); err != nil || !strings.Contains(string(out), "are never deleted") {
		t.Fatalf("%v: %s", err, out)
	}
	allEnded(t, ann)

	admin := instructor(t, a)
	admin.Screen(1440, 900, false)
	admin.WaitText("attention")
	show(admin, "0-class")
	admin.Click("^Setup$")
	beginStep(t, admin, "course", "Name the course")
	fill(admin, "title", "AI Filmmaking, Summer 2027")
	fill(admin, "start", "2020-01-18")
	fill(admin, "end", "2020-02-05")
	show(admin, "1-details")
	confirm(admin)
	wait(admin, `[data-step="course"][data-done]`)
	showPage(admin, "plan")
	admin.WaitText("18 January 2020 to 5 February 2020")
	show(admin, "2-plan")

	chooseFrom(admin, "Manage course", "End course")
	show(admin, "3-end")
	confirm(admin)
	admin.WaitText("Download only")
	show(admin, "4-ended")
	clickInView(admin, "[data-attention]")
	admin.When(`document.querySelector("#panel")?.innerText.includes("participants can't run jobs")`)
	if text := admin.Text(`document.querySelector("#panel").innerText`); strings.Count(text, "course has ended") != 1 {
		t.Errorf("Needs attention repeats that the course has ended: %s", text)
	}
	clickInView(admin, "[data-attention]")

	desk := browser.Open(t, browser.Options{URL: a.URL + "/login", FrontendLabel: usual})
	desk.WaitText("AI Filmmaking, Summer 2027")
	show(desk, "5-signin")
	desk = browser.Open(t, browser.Options{URL: a.URL + "/user001/", User: "user001", Password: ann.Pass, FrontendLabel: usual, ReducedMotion: true})
	desk.WaitText("Course ended. Download your work by ")
	waitForTiles(desk, 1)
	show(desk, "6-film")
	if text := desk.Text(`document.body.innerText`); strings.Contains(text, "Raise hand") || !strings.Contains(text, "Download all my work") {
		t.Errorf("the Film page of an ended course: %s", text)
	}
	clickInView(desk, ".tile button.picture")
	wait(desk, ".player")
	show(desk, "7-take")

	chooseFrom(admin, "Manage course", "Archive now")
	admin.WaitText("it isn't checked again automatically")
	confirm(admin)
	admin.WaitText("Archive: AI Filmmaking, Summer 2027")
	if status, _, _, err := ann.Do("GET", "/workshop/takes", nil); err != nil || status != 401 {
		t.Errorf("an archived participant gets %d, %v", status, err)
	}
	admin.Click("^Class$")
	admin.WaitText("No participants yet")
	show(admin, "8-empty")

	admin.Click("^Plan$")
	wait(admin, ".archives li")
	admin.Text(`document.querySelectorAll("details").forEach((d) => { d.open = Boolean(d.closest(".archives")) }), ""`)
	press(admin, "Restore user001")
	show(admin, "9-restore")
	confirm(admin)
	admin.WaitText("Restored as user001-course1")
	admin.Text(`document.getElementById("main").scrollTo(0, 1e6), ""`)
	show(admin, "10-restored")
	press(admin, "Create sign-in card")
	confirm(admin)
	wait(admin, "dialog .cards code")
	restored := *ann
	restored.User, restored.Pass = "user001-course1", admin.Text(`[...document.querySelectorAll("dialog .cards code")].at(-1).textContent`)
	restored.Base = a.URL + "/" + restored.User
	var list struct{ Takes []struct{ ID string } }
	if restored.JSON(t, "GET", "/workshop/takes", nil, &list); len(list.Takes) != 1 {
		t.Fatalf("restored takes: %+v", list.Takes)
	}
	var take struct{ Again bool }
	if restored.JSON(t, "GET", "/workshop/takes/"+list.Takes[0].ID, nil, &take); !take.Again {
		t.Error("the restored take can't be run again")
	}
	restored.JSON(t, "POST", "/workshop/takes/"+list.Takes[0].ID+"/again", map[string]any{}, nil)
	quiet(t, admin)
}
