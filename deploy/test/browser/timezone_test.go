//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// startInUTC starts a workshop on a server whose clock is in UTC.
func startInUTC(t *testing.T) *e2e.Agent {
	t.Helper()
	browser.Require(t)
	return e2e.Start(t, e2e.Options{Env: []string{"TZ=UTC"}, Args: []string{"--frontend-version", usual}})
}

// An instructor in Sydney ends the class at a time of her own clock. Participants read that time,
// and one who joins from Berlin is told whose time it is.
func TestEveryPageShowsTheWorkshopsTime(t *testing.T) {
	t.Parallel()
	a := startInUTC(t)
	open := func(path, user, password, zone string) *browser.Page {
		p := browser.Open(t, browser.Options{URL: a.URL + path, User: user, Password: password, FrontendLabel: usual, TimeZone: zone})
		p.Screen(1440, 900, false)
		return p
	}
	clockIn := func(zone string, at time.Time) string {
		loc, err := time.LoadLocation(zone)
		if err != nil {
			t.Fatal(err)
		}
		return at.In(loc).Format("15:04")
	}
	end := time.Now().Add(3 * time.Hour)
	sydney := clockIn("Australia/Sydney", end)

	admin := open("/admin/", "admin", "secret-admin", "Australia/Sydney")
	admin.WaitText("Use Sydney time")
	everywhere(t, admin, "zone-1-proposed")
	for _, width := range []int64{1101, 1280, 1361} {
		admin.Screen(width, 900, false)
		if admin.Text(`{ const box = document.querySelector("#find"); String(box.scrollWidth <= box.clientWidth) }`) != "true" {
			t.Errorf("at %d pixels, the search box's text overflows it", width)
		}
	}
	admin.Screen(1440, 900, false)
	showPage(admin, "class")
	press(admin, "Class mode: Normal")
	admin.Click("^Wind down")
	wait(admin, `dialog input[type="time"]`)
	admin.Text(fmt.Sprintf(`document.querySelector("dialog input").value = %q`, sydney))
	admin.Click("^Start$")
	admin.WaitText("Only jobs that can finish by " + sydney + " will start.")
	admin.Screen(390, 844, false)
	keep(admin, "zone-1-wind-down-phone")
	if admin.Text(`[...document.querySelectorAll(".bar h1")].map((h) => h.scrollWidth <= h.clientWidth).join()`) != "true" {
		t.Error("on a phone, the heading runs into the search button")
	}
	admin.Screen(1440, 900, false)

	film := open("/user001/workshop/film", "user001", a.Client("user001").Pass, "Australia/Sydney")
	film.WaitText("The class ends at " + clockIn("UTC", end) + " UTC.") // no zone is set yet
	press(admin, "Use Sydney time as the workshop's time zone")
	admin.WaitText("time zone is now Australia/Sydney")
	film.WaitText("The class ends at " + sydney)
	if text := film.Text(`document.body.innerText`); strings.Contains(text, "UTC") || strings.Contains(text, "Sydney time") {
		t.Errorf("a browser in the workshop's zone is told about zones: %s", text)
	}
	keep(film, "zone-2-film")
	fitsEveryWidth(t, film, "the Film page")
	fitsEveryWidth(t, admin, "the dashboard") // its top bar has no note about the zone now

	remote := open("/user002/workshop/film", "user002", a.Client("user002").Pass, "Europe/Berlin")
	remote.WaitText("The class ends at " + sydney)
	remote.WaitText("Sydney time")
	everywhere(t, remote, "zone-3-film-berlin")
	remote.Screen(1440, 900, false)
	remote.Goto(a.URL + "/user002/")
	remote.WaitAppReady()
	remote.CloseDialogs()
	remote.WaitText("The class ends at " + sydney)
	remote.WaitText("Times are in Sydney time.")
	keep(remote, "zone-4-comfyui-berlin")
	remote.Goto(a.URL + "/health") // ComfyUI's page keeps a core busy

	// The instructor changes the zone in Settings; the open page follows without a reload.
	showPage(admin, "activity")
	unfold(admin)
	admin.WaitText("set the class mode to Wind down until " + sydney)
	press(admin, "Settings")
	admin.Click("^Workshop settings")
	wait(admin, `input[name="time-zone"]`)
	admin.Text(`document.querySelector('input[name="time-zone"]').value = "Perth"`)
	admin.Click("^Save$")
	admin.WaitText("Did you mean Australia/Perth?")
	keep(admin, "zone-5-settings")
	admin.Text(`document.querySelector('input[name="time-zone"]').value = "Australia/Perth"`)
	admin.Text(`document.querySelector('input[name="queued"]').value = "many"`)
	admin.Click("^Save$")
	wait(admin, `input[name="queued"]:focus`)
	var class struct {
		Zone string `json:"time_zone"`
	}
	if a.Client("user001").JSON(t, "GET", "/workshop/class", nil, &class); class.Zone != "Australia/Sydney" {
		t.Errorf("a refused form changed the time zone to %s", class.Zone)
	}
	admin.Text(`document.querySelector('input[name="queued"]').value = "5"`)
	admin.Click("^Save$")
	perth := clockIn("Australia/Perth", end)
	admin.WaitText("Wind down until " + perth)
	admin.WaitText("set the class mode to Wind down until " + perth)
	admin.WaitText("Perth time")
	keep(admin, "zone-6-perth")
	film.WaitText("The class ends at " + perth)
	film.WaitText("Perth time")
}

func TestBarShowsHowLongJobsWait(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := instructor(t, a)
	p.Screen(1440, 900, false)
	p.WaitText("The queue is empty.")
	for colour := range 8 {
		queue(t, a, "user001", colour)
	}
	p.WaitText("Typical wait:")
	p.Text(`location.hash = "queue"`) // the link is redrawn whenever its count changes
	p.WaitText("Next on GPU ")
	p.WaitText("jobs ahead. Starts in about")
	everywhere(t, p, "next-start")
	quiet(t, p)
}

func TestLongStatusFitsTheBarOnLaptops(t *testing.T) {
	t.Parallel()
	p := instructor(t, start(t, usual))
	p.WaitText("The queue is empty.")
	// The text is replaced and measured in one step, so that no redraw comes between them.
	const growth = `(() => {
		const bar = document.getElementById("bar"), status = bar.querySelector("p"), was = status.textContent, before = bar.offsetHeight;
		status.textContent = "42 jobs waiting. Typical wait: 13\u00a0min. Longest: 26\u00a0min.";
		const after = bar.offsetHeight;
		status.textContent = was;
		return String(after - before);
	})()`
	for _, page := range []string{"queue", "class"} {
		p.ClickOn(`#nav [href="#`+page+`"]`, 1)
		wait(p, `#nav [aria-current][href="#`+page+`"]`)
		for _, width := range []int64{1024, 1101, 1201, 1280, 1366, 1421, 1440} {
			p.Screen(width, 900, false)
			if got := p.Text(growth); got != "0" {
				t.Errorf("%s at %d px: a long status moves the page down by %s px", page, width, got)
			}
		}
	}
	quiet(t, p)
}
