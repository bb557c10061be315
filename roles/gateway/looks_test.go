package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// look has the instructor look at somebody who allows it, and returns where.
func (w *world) look(u cluster.User, by signin.Identity) string {
	w.t.Helper()
	w.post(u, "/workshop/look", `{"minutes":60}`).want(w.t, 200)
	var began int64
	if err := w.do(&classroom.LookAt{User: u}).Decode(&began); err != nil || began == 0 {
		w.t.Fatalf("the look began at %d: %v", began, err)
	}
	text, err := w.sign.NewLook(by, u, began)
	if err != nil {
		w.t.Fatal(err)
	}
	return "/look/" + text
}

// TestWhoLooksChangesNothing tries every route that there is: what reads answers as it does
// to whose ComfyUI it is, and nothing else does anything. A new route cannot be forgotten.
func TestWhoLooksChangesNothing(t *testing.T) {
	w := open(t, options{visited: true})
	b := w.settle(bob)
	at := w.look(bob, signin.Identity{})
	before, tried, changes := w.log.commits(), 0, 0
	for _, route := range w.gw.Routes() {
		method, pattern, _ := strings.Cut(route, " ")
		k := law[route].class
		if k == free || k == desk || pattern == "/ws" || strings.HasSuffix(pattern, "/events") {
			continue // not below anybody's address, or open as long as a job
		}
		for _, path := range fill(pattern, b) {
			if path == "/" || strings.Contains(path, "/../") {
				continue // its page is another
			}
			for _, prefix := range []string{"", "/api"} {
				tried++
				q := ask{method: method, target: at + prefix + path, body: payload(b), header: []string{"Origin: null", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: cors"}}
				if k == refused || method == "GET" || method == "HEAD" {
					theirs := w.ask(ask{user: bob, method: method, target: "/" + string(bob) + prefix + path, body: payload(b)})
					mine := w.ask(q)
					plain := func(a answer) string {
						a.body = strings.Replace(a.body, `,"`+seat.VersionedScript+`"`, "", 1) // what is said to bob
						return varying.ReplaceAllString(strings.ReplaceAll(fmt.Sprint(a.status, a.body), at, "/"+string(bob)), "")
					}
					if plain(mine) != plain(theirs) {
						t.Errorf("%s %s: who looks sees\n%.300s\nand not\n%.300s", method, path, plain(mine), plain(theirs))
					}
					continue
				}
				a := w.ask(q)
				silent := a.status == 200 && a.body == "" && (strings.Contains(pattern, "settings") || strings.Contains(pattern, "subscribe"))
				said := a.status == 403 && a.problem(t).Error.Message == "You're viewing this workspace in read-only mode, so you can't make changes."
				if changes++; !silent && !said && a.status != 404 {
					t.Errorf("%s %s: %d %.300s", method, path, a.status, a.body)
				}
			}
		}
	}
	changed := w.log.commits() - before
	if changed != 0 {
		t.Errorf("who looks made %d changes", changed)
	}
	if strings.Contains(fmt.Sprint(w.gw.Problems()), "read-only mode") {
		t.Error("what was refused to who looks stands as somebody's trouble")
	}
	if text := at[len("/look/"):]; strings.Contains(w.logged.String(), text) {
		t.Error("the log has what lets somebody look")
	}
	if changes < 40 {
		t.Errorf("only %d changes were tried", changes)
	}
	fmt.Printf("looks tried=%d refused=%d changed=%d\n", tried, changes, changed)
}

func TestAViewOpensOnThePageThatWasUsedLast(t *testing.T) {
	w := open(t, options{visited: true})
	at := w.look(bob, signin.Identity{})
	for page, want := range map[string]string{"film": at + "/workshop/film", "comfyui": ""} {
		w.post(bob, "/settings/Workshop.LastPage", quoted(page)).want(t, 200)
		if got := w.ask(ask{method: "GET", target: at + "/?resume"}).header.Get("Location"); got != want {
			t.Errorf("after %s, the view leads to %q, want %q", page, got, want)
		}
		w.ask(ask{method: "GET", target: at + "/"}).want(t, 200)
	}
}

// TestALookIsApart: its page has nothing of the browser that it is in, and leaves nothing.
func TestALookIsApart(t *testing.T) {
	w := open(t, options{})
	b := w.browser()
	b.as(t, ann)
	b.open("/").want(t, 200)
	jar := fmt.Sprint(b.jar)
	at := w.look(bob, signin.Identity{})
	for _, path := range []string{"/", "/index.html", "/workshop/files", "/api/settings", "/nothing"} {
		a := b.open(at + path)
		h := a.header
		if !strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox") || strings.Contains(h.Get("Content-Security-Policy"), "allow-same-origin") ||
			h.Get("Cross-Origin-Opener-Policy") != "" || h.Get("Clear-Site-Data") != "" || h.Get("Set-Cookie") != "" || h.Get("Referrer-Policy") != "no-referrer" {
			t.Errorf("%s: %v", path, h)
		}
	}
	if fmt.Sprint(b.jar) != jar {
		t.Errorf("the browser keeps %v, and had %s", b.jar, jar)
	}
	b.open("/").want(t, 200) // ann's own goes on as it was
	if page := b.open(at+"/").want(t, 200); strings.Index(page.body, "localStorage") > strings.Index(page.body, "</title>")+2000 || !strings.Contains(page.body, "localStorage") {
		t.Errorf("the page has no storage of its own: %.200s", page.body)
	}
	a := w.ask(ask{method: "OPTIONS", target: at + "/api/settings", header: []string{"Origin: null", "Access-Control-Request-Method: GET", "Access-Control-Request-Headers: comfy-user"}}).want(t, 204)
	if a.header.Get("Access-Control-Allow-Origin") != "null" || a.header.Get("Access-Control-Allow-Headers") != "*" {
		t.Errorf("the page may not ask: %v", a.header)
	}
	never := false
	w.machine.People(func(t *people.Table) { p, _ := t.Person(bob); never = p.FirstSeen() == 0 })
	if !never {
		t.Error("a look counts as bob's first visit")
	}
}

// TestALooksTextOpensNothingElse: somebody has it from an address, and tries it everywhere.
func TestALooksTextOpensNothingElse(t *testing.T) {
	w := open(t, options{visited: true})
	text := w.look(bob, signin.Identity{})[len("/look/"):]
	for _, target := range []string{"GET /api/settings", "GET /user002/api/settings", "POST /user002/api/settings/x", "GET /admin/api/status", "POST /admin/api/do", "POST /admin/api/tab", "GET /user001/api/settings"} {
		method, path, _ := strings.Cut(target, " ")
		for _, header := range []string{"Cookie: comfyume=" + text, "Authorization: Bearer " + text} {
			if a := w.ask(ask{method: method, target: path, body: "1", header: []string{header}}); a.status != 401 {
				t.Errorf("%s with %.20s: %d %.200s", target, header, a.status, a.body)
			}
		}
	}
	w.ask(ask{method: "POST", target: "/login", body: "link=" + text}).want(t, 401)
	for name, text := range map[string]string{"a session": w.session(bob), "nothing": "", "a letter more": text + "A"} {
		if a := w.ask(ask{target: "/look/" + text + "/api/settings"}); a.status != 403 {
			t.Errorf("%s opens a look: %d %.200s", name, a.status, a.body)
		}
	}
}

// listen opens a look's socket.
func (w *world) listen(at string) *page {
	w.t.Helper()
	conn, _, err := websocket.DefaultDialer.Dial("ws://"+w.addr+at+"/ws?clientId=tab", http.Header{"Origin": {"null"}, "Sec-Fetch-Site": {"cross-site"}})
	if err != nil {
		w.t.Fatal(err)
	}
	p := w.hear(conn)
	p.say(stockFlags)
	p.waitFor("feature_flags")
	return p
}

// TestWhoLooksHearsWhatTheyHear: jobs that they queue later too. It takes nothing from their
// page, also if it says that page's id, and they are not online by it.
func TestWhoLooksHearsWhatTheyHear(t *testing.T) {
	w := open(t, options{visited: true})
	looks := w.listen(w.look(ann, signin.Identity{}))
	if n := w.gw.Sockets()[ann]; n != 0 {
		t.Errorf("ann has %d pages open", n)
	}
	tab := w.stock(ann, "tab")
	w.submit(ann, "tab", "p1")
	s := w.assign(ann, "p1").begin()
	s.show(events.NewPreviewMetadata(events.PreviewMeta{NodeID: "2", PromptID: "p1"}, []byte("half")))
	for _, p := range []*page{tab, looks} {
		p.waitFor("frame preview with metadata half")
	}
	tab.close()
	w.until("her page is gone", func() bool { return w.gw.Sockets()[ann] == 0 })
	s.done("a.png")
	looks.waitFor("executing p1 null")
	if back := w.stock(ann, "tab"); index(back.all(), "executing p1 null") < 0 {
		t.Errorf("her own page missed the end: %v", texts(back.all()))
	}
}

// TestWhoIsLookedAtKnows: they are asked on their page, which needs no script, answer there, and read who looked and when.
func TestWhoIsLookedAtKnows(t *testing.T) {
	w := open(t, options{visited: true})
	b := w.browser()
	b.as(t, bob)
	look := func() (began int64) {
		if err := w.do(&classroom.LookAt{User: bob}).Decode(&began); err != nil {
			t.Fatal(err)
		}
		return began
	}
	shows := func(want ...string) {
		t.Helper()
		page := b.open("/user002/workshop/").want(t, 200).body
		for _, text := range want {
			if !strings.Contains(page, text) {
				t.Errorf("the page lacks %q: %s", text, page)
			}
		}
	}
	if look() != 0 {
		t.Fatal("nobody was asked")
	}
	shows("teacher is asking to view your workspace", "Allow for an hour")
	b.send("POST", "/user002/workshop/", "look=60").want(t, 303)
	if look() == 0 {
		t.Error("it is not allowed")
	}
	shows("can currently view your workspace.", "<p>just now: teacher viewed your workspace</p>")
	b.send("POST", "/user002/workshop/", "look=0").want(t, 303)
	if look() != 0 {
		t.Error("it is allowed still")
	}
	w.do(&classroom.SetLooks{}, &classroom.LookAt{User: bob, Results: true})
	shows("Your instructor and assistants can view your workspace without asking.", "<p>just now: teacher viewed your results</p>")
	var now struct {
		Look struct {
			AskedBy string `json:"asked_by"`
			Told    int64
			Last    []struct{ Actor string }
		}
	}
	w.get(bob, "/workshop/class").json(t, &now)
	if now.Look.AskedBy != "" || now.Look.Told == 0 || len(now.Look.Last) != 2 {
		t.Errorf("their page is told %+v", now)
	}
}

// TestALookEnds at once, wherever it is open, with whatever let it begin.
func TestALookEnds(t *testing.T) {
	w := open(t, options{visited: true})
	boss := signin.Identity{User: boss, Instructor: true}
	for what, end := range map[string]func(tab signin.Identity) error{
		"they say no":        func(signin.Identity) error { w.post(bob, "/workshop/look", `{"minutes":0}`).want(t, 200); return nil },
		"they are blocked":   func(signin.Identity) error { w.do(&people.Disable{Name: bob}); return nil },
		"the tab signs out":  func(tab signin.Identity) error { return w.sign.EndTab(t.Context(), tab) },
		"all tabs sign out":  func(signin.Identity) error { w.do(&people.EndPass{Name: boss.User, All: true}); return nil },
		"somebody else says": nil,
	} {
		once, err := w.sign.HandOver(boss)
		if err != nil {
			t.Fatal(err)
		}
		proof, err := w.sign.NewTab(once)
		if err != nil {
			t.Fatal(err)
		}
		tab, err := w.sign.Bearer("Bearer " + proof)
		if err != nil {
			t.Fatal(err)
		}
		at := w.look(bob, tab)
		p := w.listen(at)
		w.ask(ask{target: at + "/api/settings"}).want(t, 200)
		if end == nil {
			w.post(ann, "/workshop/look", `{"minutes":0}`).want(t, 200)
			w.do(&people.EndPass{Name: ann, All: true})
			w.ask(ask{target: at + "/api/settings"}).want(t, 200)
			p.close()
			continue
		}
		if err := end(tab); err != nil {
			t.Fatal(err)
		}
		a := w.ask(ask{target: at + "/api/settings"}).want(t, 403)
		if !strings.Contains(a.body, "Your access has ended") {
			t.Errorf("%s: %s", what, a.body)
		}
		if err := p.ended(); !websocket.IsCloseError(err, websocket.ClosePolicyViolation) {
			t.Errorf("%s: the socket ended with %v", what, err)
		}
		if page := w.browser().follow(at+"/").want(t, 403); !strings.Contains(page.body, "<p>Your access has ended") {
			t.Errorf("%s: the page says %s", what, page.body)
		}
		w.do(&people.Disable{Name: bob, Undo: true})
		w.post(bob, "/workshop/look", `{"minutes":60}`).want(t, 200)
		if what != "they are blocked" { // who is let in again has allowed it all the while
			w.ask(ask{target: at + "/api/settings"}).want(t, 403)
		}
	}
	at := w.look(bob, signin.Identity{})
	w.later.Store(int64(signin.LookLife))
	w.ask(ask{target: at + "/api/settings"}).want(t, 403)
	for _, wrong := range []string{`{"minutes":-1}`, `{"minutes":100000}`, `{"minutes":"long"}`, "x"} {
		w.post(bob, "/workshop/look", wrong).want(t, 400)
	}
}

func TestRevokingAccessIsNotDeclining(t *testing.T) {
	w := open(t, options{})
	for i, step := range []struct {
		isAsked  bool
		minutes  int
		declined bool
	}{{true, 0, true}, {false, 0, true}, {true, 60, false}, {false, 0, false}, {false, 0, false}, {true, 0, true}} {
		if step.isAsked {
			w.do(&classroom.LookAt{User: ann})
		}
		w.post(ann, "/workshop/look", fmt.Sprintf(`{"minutes":%d}`, step.minutes)).want(t, 200)
		w.machine.Classroom(func(class *classroom.Table) {
			if got := class.Looks(ann); got.Declined() > 0 != step.declined || class.MayLook(ann, got.Since) != (step.minutes > 0) {
				t.Errorf("after step %d, access is %+v", i+1, got)
			}
		})
	}
}
