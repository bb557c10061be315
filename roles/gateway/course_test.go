package gateway_test

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/people"
)

func (w *world) asInstructor(cmd cluster.Command) {
	w.t.Helper()
	if err := cluster.Commit(cluster.ActedBy(w.t.Context(), string(boss)), w.propose, cmd); err != nil {
		w.t.Fatal(err)
	}
}

// archiveCourse archives everyone, without the backup.
func (w *world) archiveCourse() {
	w.t.Helper()
	w.asInstructor(&course.End{})
	records, fingerprint := w.machine.CourseRecords()
	archived := course.Archived{Backup: "backup", Key: "key"}
	for _, r := range records {
		archived.People = append(archived.People, course.Participant{User: r.User, Record: cluster.Ref(fingerprint)})
	}
	w.do(&course.Archive{Course: archived, Fingerprint: fingerprint})
}

// Every route is classified in law. Those that act are refused once the course has ended, apart from
// the ones listed here, and the others answer as they did before.
func TestDownloadOnlyAccessCoversEveryRoute(t *testing.T) {
	ignored := []string{"POST /settings", "POST /settings/{id}", "PATCH /internal/logs/subscribe"} // pages send these unprompted
	stillAllowed := []string{"POST /workshop/look", "POST /workshop/shared/{share}/withdraw", "POST /workshop/shared/{share}/read", "POST /workshop/cut/render/cancel", "POST /workshop/repair"}

	w := open(t, options{visited: true})
	b := w.settle(bob)
	type request struct {
		route string
		ask
		before int
	}
	var all []request
	for _, route := range w.gw.Routes() {
		method, pattern, _ := strings.Cut(route, " ")
		class := law[route].class
		if class == unclassified {
			t.Errorf("%s is not classified", route)
		}
		if class == free || class == desk || pattern == "/ws" || strings.HasSuffix(pattern, "/events") || strings.HasPrefix(pattern, "/look/") || slices.Contains(stillAllowed, route) {
			continue
		}
		r := request{route: route, ask: ask{user: bob, method: method, target: "/" + string(bob) + fill(pattern, b)[0], body: payload(b)}}
		if class == refused || method == "GET" || method == "HEAD" {
			r.before = w.ask(r.ask).status
		}
		all = append(all, r)
	}

	w.asInstructor(&course.End{Until: time.Now().Add(time.Hour).UnixMilli(), Staff: []cluster.User{ann}})
	commits, refusals := w.log.commits(), 0
	for _, r := range all {
		switch a := w.ask(r.ask); {
		case slices.Contains(ignored, r.route):
			a.want(t, 200)
		case r.before != 0 && a.status != r.before:
			t.Errorf("%s: %d, but %d before the course ended: %.200s", r.route, a.status, r.before, a.body)
		case r.before == 0 && (a.status != 403 || !strings.Contains(a.body, "This course has ended")):
			t.Errorf("%s: %d %.200s", r.route, a.status, a.body)
		case r.before == 0:
			refusals++
		}
	}
	if n := w.log.commits() - commits; n != 0 || refusals < 35 {
		t.Errorf("%d changes were made, and %d requests refused", n, refusals)
	}
	for _, p := range w.gw.ProblemsOf(bob, "") {
		if strings.Contains(p.Text, "This course has ended") {
			t.Errorf("%s %s is listed as a problem", p.Method, p.Path)
		}
	}
	if export := w.get(bob, "/workshop/takes/home.zip").want(t, 200); !bytes.Contains([]byte(export.body), []byte(b.doc)) {
		t.Error("the export has no workflows")
	}
	w.post(bob, "/workshop/look", `{"minutes":0}`).want(t, 200)
	w.post(ann, "/api/userdata/workflows%2Fnext.json", "{}").want(t, 200)

	w.asInstructor(&course.Resume{})
	w.post(bob, "/api/userdata/workflows%2Fmore.json", "{}").want(t, 200)
}

func TestPagesNameTheCourseAndSayThatItHasEnded(t *testing.T) {
	w := open(t, options{visited: true, timeZone: func() cluster.TimeZone { return cluster.TimeZoneNamed("UTC") }})
	w.asInstructor(&course.Edit{Title: new("Film <b>")})
	if page := w.ask(ask{target: "/login"}).body; !strings.Contains(page, "Film &lt;b&gt;") {
		t.Error("the sign-in page doesn't name the course")
	}
	until := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, 3)
	w.asInstructor(&course.End{Until: until.UnixMilli()})
	if got, want := w.get(bob, "/workshop/class").body, `"read_only":true,"last_day":"`+until.AddDate(0, 0, -1).Format(time.DateOnly); !strings.Contains(got, want) {
		t.Errorf("got %s", got)
	}
	if a := w.ask(ask{user: bob, target: "/user002/", header: navigation}); a.status != 302 || a.header.Get("Location") != "/user002/workshop/film" {
		t.Errorf("opening ComfyUI: %d %s", a.status, a.header.Get("Location"))
	}
}

var navigation = []string{"Accept: text/html", "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: document"}

func TestReusedUsernameInheritsNothingAtTheGateway(t *testing.T) {
	w := open(t, options{visited: true})
	w.post(bob, "/prompt", "{").want(t, 400)
	w.until("the refusal is recorded", func() bool { return len(w.gw.ProblemsOf(bob, "")) > 0 })
	w.until("the clock has moved on", func() bool { return time.Now().UnixMilli() > w.gw.ProblemsOf(bob, "")[0].At })
	w.archiveCourse()
	w.do(&people.Put{Name: bob, Hash: hashOf(right + " of " + string(bob))})
	if old := w.gw.ProblemsOf(bob, ""); len(old) > 0 {
		t.Errorf("the earlier participant's errors are still listed: %+v", old)
	}
	page := w.ask(ask{user: bob, target: "/user002/?template=a", header: []string{"Cookie: comfyume_person=user002"}})
	if !strings.Contains(page.header.Get("Clear-Site-Data"), "storage") {
		t.Errorf("the browser keeps the earlier participant's drafts: %v", page.header)
	}
}

func TestResultsDoNotExpireDuringDownloadOnlyAccess(t *testing.T) {
	w := open(t, options{keepOutputs: time.Hour, now: func() time.Time { return time.Now().Add(2 * time.Hour) }})
	b := w.settle(bob)
	w.asInstructor(&course.End{})
	w.gw.ExpireOutputs(t.Context())
	w.get(bob, "/view?type=output&filename="+b.output).want(t, 200)
	w.asInstructor(&course.Resume{})
	w.gw.ExpireOutputs(t.Context())
	w.get(bob, "/view?type=output&filename="+b.output).want(t, 404)
}

func TestRestoredResultsGetAFullRetentionPeriod(t *testing.T) {
	var ahead atomic.Int64
	w, _ := withCut(t, options{keepOutputs: time.Hour, now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	w.videoTake("p2", "street", "", "16.mp4") // This take isn't in the cut, so it can expire.
	w.log.ahead.Store(int64(2 * time.Hour))
	w.archiveAndRestore(ann, cat)
	for _, step := range []struct {
		sinceRestore time.Duration
		takes        int
	}{{50 * time.Minute, 2}, {70 * time.Minute, 1}} {
		ahead.Store(int64(2*time.Hour + step.sinceRestore))
		w.gw.ExpireOutputs(t.Context())
		if left := w.takes(cat); len(left) != step.takes {
			t.Errorf("%v after the restore, %d takes are left, want %d", step.sinceRestore, len(left), step.takes)
		}
	}
}
