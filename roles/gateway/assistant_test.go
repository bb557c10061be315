package gateway_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const sam = cluster.User("sam")

// addAssistant adds sam and returns the link on their card.
func (w *world) addAssistant() (link string) {
	link, card := signin.NewCard(time.Now())
	w.do(&people.PutAssistant{Name: sam, Title: "Sam Rivera", New: true, Hash: hashOf(right + " of " + string(sam)), Card: card})
	return link
}

// assistantTab posts a sign-in form and returns the header that the dashboard's tab then sends.
func (w *world) assistantTab(t *testing.T, form string) string {
	t.Helper()
	b := w.browser()
	_, once, ok := strings.Cut(b.send("POST", "/login", form).want(t, 303).header.Get("Location"), "/admin/?tab#once=")
	if !ok || len(b.jar) > 0 {
		t.Fatalf("sent to the dashboard: %v; cookies: %v", ok, b.jar)
	}
	var tab struct{ Proof, Assistant string }
	b.send("POST", "/admin/api/tab", "", "Authorization: Bearer "+once).want(t, 200).json(t, &tab)
	if tab.Assistant != "Sam Rivera" {
		t.Errorf("the tab is told that it belongs to %q", tab.Assistant)
	}
	return "Authorization: Bearer " + tab.Proof
}

func TestAssistantIsNeverTheInstructorAndEndsWhenRemoved(t *testing.T) {
	feed, askers := newDashboard(), make(chan signin.Identity, 1)
	w := open(t, options{visited: true, admin: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/who" {
			askers <- signin.Asker(r.Context())
			return
		}
		feed.ServeHTTP(rw, r)
	})})
	link := w.addAssistant()
	tab := w.assistantTab(t, "link="+link)
	w.browser().send("GET", "/admin/who", "", tab).want(t, 200)
	id := within(t, "the request", askers)
	if id.Instructor || !id.Assistant || id.Actor() != "Sam Rivera (assistant)" {
		t.Errorf("signed in as %+v", id)
	}
	w.browser().signIn("SAM", right+" of "+string(sam), "/user001/").want(t, 303)
	w.get(sam, "/sam/").want(t, 403)
	w.browser().send("GET", "/api/history", "", tab).want(t, 403)
	look := w.look(ann, id)
	w.get("", look+"/api/history").want(t, 200)
	lines, _ := w.feed(tab)

	w.do(&people.RemoveAssistant{Name: sam})
	within(t, "the end of the feed", feed.left)
	for range lines {
		t.Error("the feed continues")
	}
	// A participant who gets the username inherits nothing, even with the same password.
	w.do(&people.Put{Name: sam, Hash: hashOf(right + " of " + string(sam))})
	w.browser().send("GET", "/admin/who", "", tab).want(t, 401)
	w.browser().send("POST", "/login", "link="+link).want(t, 401)
	w.get("", look+"/api/history").want(t, 403)
	w.get(sam, "/admin/who").want(t, 403)
}
