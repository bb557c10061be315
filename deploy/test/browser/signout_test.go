//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// proxyTo returns the address of a proxy that passes the agent's responses through change.
func proxyTo(t *testing.T, a *e2e.Agent, change func(*http.Response)) string {
	t.Helper()
	server, err := url.Parse(a.URL)
	requireOK(t, err)
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.ModifyResponse = func(r *http.Response) error {
		change(r)
		return nil
	}
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewServer(forward)
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// overPlainHTTP removes Clear-Site-Data, which browsers obey on 127.0.0.1 but on no other plain HTTP address.
func overPlainHTTP(r *http.Response) { r.Header.Del("Clear-Site-Data") }

// sharedComputer is one browser that several people use.
type sharedComputer struct {
	t       *testing.T
	agent   *e2e.Agent
	browser *browser.Browser
	url     string
}

func newSharedComputer(t *testing.T, version string) *sharedComputer {
	t.Helper()
	a := start(t, version)
	return &sharedComputer{t, a, browser.NewBrowser(t), proxyTo(t, a, overPlainHTTP)}
}

// open opens one of a user's pages in a new tab, and signs in if it is asked to.
func (c *sharedComputer) open(user, page string) *browser.Page {
	return browser.Open(c.t, browser.Options{
		URL: c.url + "/" + user + "/" + page, User: user, Password: c.agent.Client(user).Pass, Browser: c.browser, ReducedMotion: true,
	})
}

const unsavedText = "Unsaved rain"

// editedCanvas opens user001's ComfyUI, and leaves unsavedText in a workflow.
func (c *sharedComputer) editedCanvas() *browser.Page {
	p := c.open("user001", "")
	p.WaitAppReady()
	p.CloseDialogs()
	p.LoadGraph(coreGraph(4))
	p.Type(".") // The browser only asks before leaving a page that was used.
	p.Text(fmt.Sprintf(`app.graph.getNodeById(3).widgets[0].value = %q, app.extensionManager.workflow.activeWorkflow.changeTracker.checkState(), ""`, unsavedText))
	e2e.Until(c.t, 2*time.Minute, "the frontend keeps the workflow", func() bool { return holdsUnsavedText(p) })
	return p
}

func holdsUnsavedText(p *browser.Page) bool {
	return strings.Contains(p.Read(stored)+p.Read(inDatabases), unsavedText)
}

func waitForSignInPage(p *browser.Page) {
	p.When(`location.pathname === "/login" && document.readyState === "complete"`)
}

func TestSignOutEndsEveryTabAfterAsking(t *testing.T) {
	t.Parallel()
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			c := newSharedComputer(t, version)
			canvas := c.editedCanvas()
			uploads := c.open("user001", "workshop/uploads")
			wait(uploads, "button.me")
			film := c.open("user001", "workshop/film")
			signOutFrom(film)
			film.WaitText("ComfyUI: Unsaved Workflow")
			keep(film, "sign-out-unsaved")
			film.Click("^Go back$")
			if !holdsUnsavedText(canvas) {
				t.Fatal("going back lost the workflow")
			}
			film.Goto(c.url + "/user001/workshop/film")
			signOutFrom(film)
			// A busy tab stores something after the storage has been cleared, and before it gets the message.
			canvas.Text(`setInterval(() => { for (const end = Date.now() + 500; Date.now() < end; ); localStorage.setItem("late", Date.now()) }), ""`)
			film.Click("^Discard and sign out$")
			film.WaitText("You're signed out")
			for _, tab := range []*browser.Page{canvas, uploads} {
				waitForSignInPage(tab)
				becomes(t, tab, kept, "{}{}")
				if tab.BrowserDialogs() > 0 {
					t.Error("the next person could have chosen to stay on the page")
				}
			}

			wait(c.open("user002", "workshop/film"), "main.film")
			canvas.BringToFront()
			canvas.Goto(c.url + "/user002/")
			canvas.WaitAppReady()
			if holdsUnsavedText(canvas) {
				t.Error("the next person has the first one's workflow")
			}
		})
	}
}

func signOutFrom(p *browser.Page) {
	p.ClickOn("button.me", 1)
	p.Click("^Sign out$")
	p.WaitText("This browser is signed in as")
}

func TestSignOutAsksAboutThePageItCameFrom(t *testing.T) {
	t.Parallel()
	_, _, p := emptyFilm(t)
	pasteShots(p, "Harbour: Boats drift\rPier: Gulls take off", 2)
	signOutFrom(p)
	becomes(t, p, `document.readyState + " " + document.querySelector("form button").textContent`, "complete Sign out")
	p.Click("^Go back$")
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Unsent fog")
	signOutFrom(p)
	p.WaitText("Unsent text: Unsent fog")
	p.Click("^Discard and sign out$")
	p.WaitText("You're signed out")
	p.Text(`setTimeout(() => history.go(-2), 200), ""`) // The script must return before its page is left.
	waitForSignInPage(p)
}

// Nobody signs out here, and over plain HTTP the server can't clear the browser's storage.
func TestNextSignInEndsAnOpenCanvas(t *testing.T) {
	t.Parallel()
	c := newSharedComputer(t, usual)
	first := c.editedCanvas()
	second := c.open("user002", "")
	waitForSignInPage(first)
	second.When(`document.querySelector("#workshop")`)
	second.WaitAppReady()
	if holdsUnsavedText(second) || holdsUnsavedText(first) {
		t.Error("the next person has the first one's workflow")
	}
}

func TestReusedUsernameGetsNoUnsentWork(t *testing.T) {
	t.Parallel()
	c := newSharedComputer(t, usual)
	first := c.open("user001", "workshop/film")
	chooseTemplate(first, "sketch_text_to_video")
	typePrompt(first, unsavedText)
	e2e.Until(t, time.Minute, "the browser keeps the prompt", func() bool { return holdsUnsavedText(first) })
	instruct(t, c.agent, "user", "remove", "user001", "--files", "--yes")
	instruct(t, c.agent, "user", "add", "user001")

	second := browser.Open(t, browser.Options{URL: strings.Replace(link(t, c.agent, "user001"), c.agent.URL, c.url, 1) + "&next=/user001/workshop/film", Browser: c.browser})
	second.Submit()
	wait(second, "button.me")
	waitForBar(second)
	if second.Text(barPrompt) == unsavedText || holdsUnsavedText(second) {
		t.Error("the next person has the first one's prompt")
	}
}

func TestCanvasSaysThatItsSessionHasEnded(t *testing.T) {
	t.Parallel()
	c := newSharedComputer(t, usual)
	canvas := c.editedCanvas()
	// After this many failed attempts, the frontend waits longest before it reconnects.
	canvas.Text(`app.api.consecutiveFailedConnects = 20, ""`)
	instruct(t, c.agent, "user", "card", "user001", "--json") // It resets the password.
	canvas.WaitText("You've been signed out.")
	keep(canvas, "canvas-signed-out")

	again := browser.Open(t, browser.Options{URL: strings.Replace(link(t, c.agent, "user001"), c.agent.URL, c.url, 1) + "&next=/user001/workshop/film", Browser: c.browser})
	again.Submit()
	wait(again, "button.me")
	canvas.BringToFront()
	canvas.When(`!document.querySelector("#workshop").textContent.includes("signed out")`)
	if canvas.Text(`String(app.api.socket?.readyState === WebSocket.OPEN)`) != "true" {
		t.Error("the notice has gone, but the page can't receive results")
	}
	canvas.QueueByButton()
	canvas.WaitExecutedImage("3")
	if !holdsUnsavedText(canvas) {
		t.Error("signing in again lost the workflow")
	}
}

func TestSignInLinkSurvivesASecondClick(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	for user, arrived := range map[string]string{"user001": "What is your first shot?", "admin": "The queue is empty."} {
		var posts atomic.Int32
		spent := make(chan struct{})
		address := proxyTo(t, a, func(r *http.Response) {
			if r.Request.Method == http.MethodPost && r.Request.URL.Path == "/login" && posts.Add(1) == 1 {
				close(spent)
				<-r.Request.Context().Done() // The second click abandons this response.
			}
		})
		invitation := strings.Replace(link(t, a, user), a.URL, address, 1)
		b := browser.NewBrowser(t)
		other := browser.Open(t, browser.Options{URL: invitation})
		// A tab can't be driven while it navigates, so another one tells it when to click again.
		signal := browser.Open(t, browser.Options{URL: address + "/login", Browser: b})
		p := browser.Open(t, browser.Options{URL: invitation, Browser: b})
		p.Text(`{
			const click = () => document.querySelector("form button").click();
			onstorage = click;
			setTimeout(click);
		} ""`)
		<-spent
		signal.Text(`localStorage.setItem("click", "again"), ""`)
		p.WaitText(arrived)
		other.Submit()
		other.WaitText("already been used")
	}
}

func TestPasswordsLeaveThePageWithTheirDialog(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin"})
	p.Click("^People$")
	p.Text(`window.print = () => {}, ""`)
	newCard := func() (password string) {
		press(p, "Actions for user002")
		p.Click("^Sign-in card")
		press(p, "Reset password")
		wait(p, "dialog[open] .cards")
		return p.Text(`document.querySelector("dialog[open] .card div > code").textContent`)
	}
	first := newCard()
	press(p, "Print")
	press(p, "Close")
	p.When(`!document.querySelector("dialog.dialog")`)
	if strings.Contains(p.Text(`document.documentElement.outerHTML`), first) {
		t.Error("the page keeps a password after its dialog has closed")
	}

	second := newCard()
	p.ClickBackdrop()
	if p.Text(`String(document.querySelector("dialog.dialog")?.open)`) != "true" {
		t.Error("a click beside the cards closes them")
	}
	p.AsPaper()
	if printed := p.Text(`document.body.innerText`); !strings.Contains(printed, second) || strings.Contains(printed, first) {
		t.Errorf("with the password %s on screen, the browser prints %q", second, printed)
	}
}
