package gateway_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const overHTTPS = "X-Forwarded-Proto: https"

// revalidate repeats a request as a browser does that has cached an earlier response.
func (w *world) revalidate(u cluster.User, target string, cached answer) answer {
	w.t.Helper()
	return w.ask(ask{user: u, target: target, header: []string{overHTTPS, "If-None-Match: " + cached.header.Get("ETag")}})
}

func TestCachedObjectInfoIsNeverStaleOrAnotherUsers(t *testing.T) {
	const target = "/api/object_info" // without a prefix, two users of one browser share the address
	w := open(t, options{visited: true})
	w.upload(ann, "/upload/image", part{"image", "anns.png", "x"}).want(t, 200)
	first := w.revalidate(ann, target, answer{}).want(t, 200)
	if got := first.header.Get("Cache-Control"); got != "private, no-cache" {
		t.Errorf("Cache-Control = %q", got)
	}
	w.revalidate(ann, target, first).want(t, 304)
	w.ask(ask{user: ann, target: target, header: []string{overHTTPS, `If-None-Match: "old", W/` + first.header.Get("ETag")}}).want(t, 304)

	if strings.Contains(w.revalidate(bob, target, first).want(t, 200).body, "anns.png") {
		t.Error("the second user sees the first user's file")
	}
	cookie, _, _ := strings.Cut(first.header.Get("Set-Cookie"), ";")
	if a := w.ask(ask{user: bob, target: "/user002/workshop/desk", header: []string{overHTTPS, "Cookie: " + cookie}}); a.header.Get("Clear-Site-Data") != `"cache"` {
		t.Error("the second user's first page doesn't clear the cache")
	}
	w.revalidate(bob, "/user001"+target, first).want(t, 403)
	w.revalidate("", target, first).want(t, 401)

	w.upload(ann, "/upload/image", part{"image", "newer.png", "x"}).want(t, 200)
	second := w.revalidate(ann, target, first).want(t, 200)
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(strings.ReplaceAll(string(caps.ObjectInfo), "sd.safetensors", "new.safetensors"))
	w.worker("gpu/0", caps)
	w.gw.LoadDefinitions(t.Context())
	if body := w.revalidate(ann, target, second).want(t, 200).body; !strings.Contains(body, "newer.png") || !strings.Contains(body, "new.safetensors") {
		t.Error("a new upload or model is missing")
	}
}

func TestOtherUserDataIsNotStored(t *testing.T) {
	w := open(t, options{visited: true})
	w.post(ann, "/api/userdata/workflows%2Fa.json", "{}").want(t, 200)
	token, _, err := w.sign.NewToken(t.Context(), ann, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range []ask{
		{target: "/api/object_info", header: []string{overHTTPS, "Authorization: Bearer " + token}},
		{user: ann, target: "/api/object_info"}, // over plain HTTP, signing out can't clear the cache
		{target: w.look(ann, signin.Identity{}) + "/api/object_info", header: []string{overHTTPS}},
		{user: ann, target: "/api/settings", header: []string{overHTTPS}},
		{user: ann, target: "/api/userdata?dir=workflows", header: []string{overHTTPS}},
		{user: ann, target: "/api/userdata/workflows%2Fa.json", header: []string{overHTTPS}},
	} {
		want := "no-store"
		if overHTTP2(t) && q.header == nil { // HTTP/2 always uses TLS
			want = "private, no-cache"
		}
		if got := w.ask(q).want(t, 200).header.Get("Cache-Control"); got != want {
			t.Errorf("%s: Cache-Control = %q", q.target, got)
		}
	}
}

func TestSubgraphsAndTranslationsAreRevalidated(t *testing.T) {
	w := open(t, options{visited: true})
	cached := map[string]answer{}
	for _, version := range []string{"one", "two"} {
		caps := abilities()
		caps.I18n = json.RawMessage(`{"fr":{"title":"` + version + `"}}`)
		caps.Subgraphs = map[string]json.RawMessage{"s1": json.RawMessage(`{"name":"Grain","path":"/private/g.json","data":"` + version + `"}`)}
		w.worker("gpu/0", caps)
		w.gw.LoadDefinitions(t.Context())
		for _, target := range []string{"/api/i18n", "/api/global_subgraphs?data=true", "/api/global_subgraphs/s1"} {
			a := w.revalidate(ann, target, cached[target]).want(t, 200)
			if !strings.Contains(a.body, version) || strings.Contains(a.body, "private") {
				t.Errorf("%s = %s", target, a.body)
			}
			w.revalidate(ann, target, a).want(t, 304)
			cached[target] = a
		}
	}
}

func TestPageHintsFollowApprovedPacks(t *testing.T) {
	w := open(t, options{visited: true, caps: withPacks(map[string]map[string]string{"tools": nil}), frontend: map[string]string{
		"index.html": `<head><script type="module" src="./assets/app-AbCd1234.js"></script></head>`,
	}})
	const hint = `href="./extensions/tools/a.js"`
	first := w.get(ann, "/user001/").want(t, 200)
	for text, want := range map[string]bool{`href=".` + seat.VersionedScript: true, `href="./scripts/app.js"`: true, "/zone.js": true, hint: false} {
		if strings.Contains(first.body, text) != want {
			t.Errorf("the page contains %s: %v", text, !want)
		}
	}
	if other := w.get(bob, "/user002/").want(t, 200); other.body != first.body || other.header.Get("Cache-Control") != "private, no-cache" {
		t.Errorf("the page differs between users, or has Cache-Control %q", other.header.Get("Cache-Control"))
	}
	if stock := w.get(ann, "/user001/index.html").want(t, 200); strings.Contains(stock.body, "preload") ||
		stock.header.Get("Content-Security-Policy") != first.header.Get("Content-Security-Policy") {
		t.Error("the frontend's own file changed, or the page has a different policy")
	}
	w.revalidate(ann, "/user001/", first).want(t, 304)

	w.allowPack("tools")
	second := w.revalidate(ann, "/user001/", first).want(t, 200)
	w.do(&models.SetPack{Name: "tools"})
	w.gw.LoadDefinitions(t.Context())
	third := w.revalidate(ann, "/user001/", second).want(t, 200)
	if !strings.Contains(second.body, hint) || strings.Contains(third.body, hint) {
		t.Error("the hints don't follow the pack's approval")
	}
}

func TestPanelFilesAreImmutableOnlyUnderTheirDigest(t *testing.T) {
	w := open(t, options{visited: true})
	for target, want := range map[string]string{
		seat.VersionedScript: "private, max-age=31536000, immutable",
		seat.Script:          "no-cache",
		"/extensions/workshop.0123456789abcdef/class.js": "no-store",
	} {
		if got := w.get(ann, "/user001"+target).want(t, 200).header.Get("Cache-Control"); got != want {
			t.Errorf("%s: Cache-Control = %q, want %q", target, got, want)
		}
	}
	w.get("", seat.VersionedScript).want(t, 401)
}
