package gateway_test

import (
	"archive/zip"
	"io"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// readable returns a response body, or the names and contents of its files if it is a ZIP.
func readable(t *testing.T, a answer) string {
	t.Helper()
	if a.header.Get("Content-Type") != "application/zip" {
		return a.body
	}
	z, err := zip.NewReader(strings.NewReader(a.body), int64(len(a.body)))
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		text.WriteString(f.Name)
		if _, err := io.Copy(&text, r); err != nil {
			t.Fatal(err)
		}
	}
	return text.String()
}

// Every GET route is tried, so a route that is added later is covered too.
func TestNoRouteShowsNotesToALook(t *testing.T) {
	const note = "planted-private-note"
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	b := w.settle(bob)
	w.post(bob, "/workshop/takes/note", `{"id":"`+b.take+`","note":"`+note+`"}`).want(t, 200)
	w.post(bob, "/workshop/takes/mark", `{"ids":["`+b.take+`"],"mark":"star"}`).want(t, 200)
	w.post(bob, "/workshop/takes/"+b.take+"/daily", `{"changes":[{"node":"1","input":"width","value":128}]}`).want(t, 200)
	look := w.look(bob, signin.Identity{})

	paths := []string{"/workshop/takes?newest=1", "/workshop/takes/home.zip?mark=star", "/workshop/takes/home.zip?only=" + b.take}
	for _, route := range w.gw.Routes() {
		pattern, isGet := strings.CutPrefix(route, "GET ")
		if isGet && pattern != "/ws" && pattern != "/logout" && !strings.HasSuffix(pattern, "/events") {
			paths = append(paths, fill(pattern, b)...)
		}
	}
	shownToOwner := map[string]bool{}
	for _, path := range paths {
		// The owner goes first, so that anything cached for them would reach the look.
		shownToOwner[path] = strings.Contains(readable(t, w.get(bob, path)), note)
		for _, prefix := range []string{"", "/api"} {
			if strings.Contains(readable(t, w.ask(ask{method: "GET", target: look + prefix + path})), note) {
				t.Errorf("GET %s shows the note to a look", prefix+path)
			}
		}
	}
	for _, path := range []string{"/workshop/takes", "/workshop/takes/" + b.take, "/workshop/takes/home.zip"} {
		if !shownToOwner[path] {
			t.Errorf("GET %s hides the note from its owner", path)
		}
		w.ask(ask{method: "GET", target: look + path}).want(t, 200)
	}
}
