//go:build browser

package browser_test

import (
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Every cell of the gateway's own pages says something that is so, while people work:
// jobs are done, failed, run and wait, files lie there, and the queue is paused.
func TestCellsOfTheGatewaysPages(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a := start(t, usual)
	ann, ben := a.Client("user001"), a.Client("user002")
	queue := func(c *e2e.Client, g e2e.Graph) string {
		var accepted struct {
			PromptID string `json:"prompt_id"`
		}
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": g}, &accepted)
		return accepted.PromptID
	}
	first := queue(ann, e2e.Inverted(0x102030, 32, "shots/first"))
	e2e.Until(t, time.Minute, "a job is done", func() bool {
		var history map[string]e2e.Entry
		ann.JSON(t, "GET", "/history/"+first, nil, &history)
		return len(history) > 0
	})
	if code, _, _, err := ann.Do("POST", "/userdata/workflows%2Fopening%20scene.json", map[string]any{"nodes": []any{}}); err != nil || code != 200 {
		t.Fatalf("a workflow cannot be saved: %d, %v", code, err)
	}
	for i := range 3 {
		queue(ben, e2e.Slow(0x203040+i, 32, 40, 40))
		queue(ann, e2e.Slow(0x304050+i, 32, 40, 40))
	}
	steer := func(args ...string) {
		if out, err := exec.Command(e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	at := func(path string) string { return a.URL + path }
	p := browser.Open(t, browser.Options{URL: at("/user001/workshop/files"), User: "user001", Password: ann.Pass, FrontendLabel: "pages"})
	look := func(when, path string) {
		p.Goto(at(path))
		cells := p.Cells()
		if len(cells) < 3 {
			t.Errorf("%s %s shows %v", path, when, cells)
		}
		for _, doubt := range browser.Doubts(cells) {
			t.Errorf("%s %s: %s", path, when, doubt)
		}
		keep(p, "page"+strings.ReplaceAll(path, "/", "-")+"-"+strings.ReplaceAll(when, " ", "-"))
	}
	pages := []string{"/health", "/user001/workshop/files", "/user001/workshop/waiting", "/logout", "/user002/"}
	for _, path := range pages {
		look("while jobs run", path)
	}
	steer("queue", "pause", "--why", "lunch until 13:00")
	for _, path := range pages {
		look("in a pause", path)
	}
	p.Goto(at("/logout"))
	p.Submit()
	for _, path := range []string{"/login", "/login?link=none", "/health"} {
		look("signed out", path)
	}
}

// What people meet before their ComfyUI, and the help, can be read by everybody, on a laptop
// and on a phone, light and dark.
func TestSignInAndHelpOnEachScreen(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := browser.Open(t, browser.Options{URL: a.URL + "/", FrontendLabel: "door"})
	states := 0
	see := func(name string) {
		t.Helper()
		for i, width := range []int64{1280, 390, 1280, 390} {
			if testing.Short() && i != states%4 {
				continue // the gate sees each state once
			}
			p.Screen(width, 844, i > 1)
			look(t, p, fmt.Sprintf("door-%s-%d-dark=%t", name, width, i > 1))
		}
		states++
	}
	try := func(user, password string) {
		p.Text(fmt.Sprintf(`(f => { f.name.value = %q; f.password.value = %q; return "" })(document.forms[0].elements)`, user, password))
		p.Submit()
	}
	see("sign-in")
	try("user001", "four wrong words here")
	p.WaitText("Check your card")
	see("wrong")
	e2e.Until(t, 2*time.Minute, "too many wrong passwords", func() bool {
		var guessing sync.WaitGroup // typed one by one they can take so long that each is heard
		for i := range 12 {
			guess := &e2e.Client{Base: a.URL, User: "user001", Pass: fmt.Sprint("guess ", i)}
			guessing.Go(func() { _, _, _, _ = guess.Do("GET", "/queue", nil) })
		}
		guessing.Wait()
		try("user001", "the last guess")
		return strings.Contains(p.Read(`document.body.innerText`), "Too many incorrect passwords")
	})
	see("too-many")
	p.Goto(a.URL + "/login?link=old")
	p.WaitText("already been used")
	see("old-link")
	p.Goto(a.URL + "/workshop/help")
	see("help")
	p.Goto(link(t, a, "user002"))
	see("link")
	p.Submit()
	p.Goto(a.URL + "/login")
	p.WaitText("signed in as user002")
	see("somebody-else")
	p.Goto(link(t, a, "user001"))
	see("link-somebody-else")
	for _, path := range []string{"help", "", "files", "waiting"} {
		p.Goto(a.URL + "/user002/workshop/" + path)
		see("workshop-" + path)
	}
	p.Click("^Sign out$")
	p.WaitText("signed in as user002")
	see("sign-out")
	p.Submit()
	p.WaitText("You're signed out")
	see("signed-out")
}
