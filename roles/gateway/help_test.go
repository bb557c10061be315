package gateway_test

import (
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"
)

// TestOwnPages: they do without scripts, take no style but their own, and lead to the help; that
// is there for who cannot sign in as well.
func TestOwnPages(t *testing.T) {
	w := open(t, options{visited: true})
	b := w.browser()
	signedIn := []string{"/user001/workshop/waiting", "/logout", "/login", "/health"}
	for i, target := range append([]string{"/", "/login", "/login?link=old", "/workshop/help"}, signedIn...) {
		if i == 4 {
			b.as(t, ann)
		}
		a := b.open(target)
		_, rest, _ := strings.Cut(a.body, "<style>")
		style, page, _ := strings.Cut(rest, "</style>")
		sum := sha256.Sum256([]byte(style))
		policy := a.header.Get("Content-Security-Policy")
		if !strings.Contains(policy, "'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'") || !strings.Contains(policy, "form-action 'self'") || strings.Contains(policy, "unsafe") || !strings.Contains(style, "--ground:") {
			t.Errorf("%s: %d, its style is not the one that its policy allows: %s", target, a.status, policy)
		}
		source := "'self'"
		if _, rest, isInline := strings.Cut(page, `<script type="module">`); isInline {
			script, _, _ := strings.Cut(rest, "</script>")
			sum := sha256.Sum256([]byte(script))
			source = "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
		}
		if strings.Contains(page, "<script") != strings.Contains(policy, "script-src "+source) || strings.Contains(page, " style=") {
			t.Errorf("%s wants what its policy refuses", target)
		}
		if target != "/health" && !strings.Contains(page, `workshop/help"`) {
			t.Errorf("%s does not lead to the help", target)
		}
	}
	for _, target := range []string{"/workshop/help", "/user001/workshop/help"} {
		if page := b.open(target).want(t, 200).body; !strings.Contains(page, "desk/js/parts/frame.js") || !strings.Contains(page, `id="licences"`) {
			t.Errorf("%s lacks the desk's navigation or the models' terms", target)
		}
	}
}

func TestMyFilesIsADeskPageThatWorksWithoutScripts(t *testing.T) {
	w := open(t, options{visited: true})
	w.upload(ann, "/upload/image", part{"image", "a&b.png", "x"}).want(t, 200)
	page := w.get(ann, "/user001/workshop/files").want(t, 200)
	for _, want := range []string{"styles/files.css", "desk/js/pages/files.js", `id="top"`, `<form method="post" action="files"`, ">a&amp;b.png</a>", `href="help"`, "</html>"} {
		if !strings.Contains(page.body, want) {
			t.Errorf("the page lacks %s: %s", want, page.body)
		}
	}
	if strings.Contains(page.body, "needs JavaScript") || strings.Contains(page.body, "<style") || strings.Contains(page.body, " style=") {
		t.Errorf("the page needs scripts, or has styles that its policy refuses: %s", page.body)
	}
	access := w.get(ann, "/user001/workshop/").want(t, 200).body
	if !strings.Contains(access, "desk/js/pages/access.js") || !strings.Contains(access, "<h1>Workspace access</h1>") || !strings.Contains(access, `workshop/help"`) {
		t.Errorf("Workspace access lacks its heading or the navigation: %s", access)
	}
	desk := w.ask(ask{user: ann, method: "GET", target: "/user001/workshop/film", header: []string{"Accept: text/html"}}).want(t, 200)
	for _, name := range []string{"Content-Security-Policy", "Cross-Origin-Opener-Policy"} {
		if got := page.header.Get(name); got == "" || got != desk.header.Get(name) {
			t.Errorf("%s is %q", name, got)
		}
	}
}
