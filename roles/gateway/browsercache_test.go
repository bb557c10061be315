package gateway_test

import (
	"image"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const asImage = "Sec-Fetch-Dest: image"

// withPoster gives a user one take that has a poster, and returns it. Its contents are the same for every user.
func (w *world) withPoster(u cluster.User, raw string) take {
	w.t.Helper()
	w.post(u, "/prompt", `{"prompt_id":"p","prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}}`).want(w.t, 200)
	s := w.assign(u, "p").begin()
	out := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: "a.png", Ref: w.put([]byte(raw)), Size: int64(len(raw))}
	for _, out.Proxies = range []files.Proxies{{}, {Poster: w.put([]byte("poster"))}} {
		w.do(&files.PutOutputs{User: u, Prompt: "p", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{out}})
	}
	s.done("a.png")
	return w.takes(u)[0]
}

func TestPostersAreCachedOnlyUnderTheirOwnersVersion(t *testing.T) {
	w := open(t, options{visited: true})
	raw := encodePNG(t, image.NewNRGBA(image.Rect(0, 0, 8, 8)))
	mine, theirs := w.withPoster(ann, raw), w.withPoster(bob, raw)
	look, b := w.look(ann, signin.Identity{}), w.browser()
	b.as(t, ann)
	views := []string{"/view?filename=a.png&poster=1&v=", "/view?filename=a.png&small=400&v="}
	for _, view := range views {
		for name, c := range map[string]struct {
			got    answer
			cached bool
		}{
			"own version":        {b.send("GET", "/user001"+view+mine.V, "", asImage), true},
			"without a prefix":   {b.send("GET", view+mine.V, "", asImage), true},
			"no version":         {b.send("GET", view, "", asImage), false},
			"another's version":  {b.send("GET", view+theirs.V, "", asImage), false},
			"plain HTTP":         {b.send("GET", view+mine.V, ""), false},
			"the read-only view": {b.send("GET", look+view+mine.V, "", asImage), false},
		} {
			h := c.got.want(t, 200).header
			want := map[bool]string{true: "private, max-age=604800, immutable", false: "private, no-cache"}[c.cached]
			if h.Get("Cache-Control") != want || h.Get("Vary") != "" || h.Get("Clear-Site-Data") != "" {
				t.Errorf("%s, %s: %v", view, name, h)
			}
			b.send("GET", view, "", "If-None-Match: "+h.Get("ETag")).want(t, 304)
		}
	}
	w.post(ann, "/workshop/takes/remove", `{"ids":["`+mine.ID+`"]}`).want(t, 200)
	for _, view := range views {
		if got := b.send("GET", view+mine.V, "", asImage).want(t, 404).header.Get("Cache-Control"); got != "no-store" {
			t.Errorf("%s of a deleted take: %q", view, got)
		}
	}
}

func TestAnotherUserClearsTheBrowsersCache(t *testing.T) {
	w := open(t, options{visited: true})
	poster, b := "/view?filename=a.png&poster=1&v="+w.withPoster(ann, "image").V, w.browser()
	b.as(t, ann)
	b.send("GET", poster, "", asImage).want(t, 200)
	for i, step := range []struct {
		user cluster.User
		want string
	}{{ann, ""}, {bob, `"cache"`}, {bob, ""}} {
		b.as(t, step.user)
		if got := b.open("/workshop/film").want(t, 200).header.Get("Clear-Site-Data"); got != step.want {
			t.Errorf("step %d: Clear-Site-Data is %q, want %q", i, got, step.want)
		}
	}
}

func TestOnlyPlayersGetThePlaybackCopy(t *testing.T) {
	raw, err := os.ReadFile("internal/media/faststart/testdata/index-last.mp4")
	if err != nil {
		t.Fatal(err)
	}
	w := open(t, options{visited: true})
	w.upload(ann, "/upload/image", part{"image", "clip.mp4", string(raw)}).want(t, 200)
	get := func(query string, header ...string) answer {
		return w.ask(ask{user: ann, method: "GET", target: "/view?filename=clip.mp4&type=input" + query, header: header})
	}
	original, played := get("").want(t, 200), get("&play=1").want(t, 200)
	if original.body != string(raw) || original.header.Get("Vary") != "Sec-Fetch-Dest" {
		t.Errorf("a program got %d other bytes, or no Vary: %v", len(original.body), original.header)
	}
	if len(played.body) != len(raw) || strings.Index(played.body, "moov") > strings.Index(played.body, "mdat") {
		t.Error("the playback copy does not start with the index")
	}
	for dest, want := range map[string]string{"video": played.body, "empty": original.body, "document": original.body} {
		dest = "Sec-Fetch-Dest: " + dest
		if get("", dest, "Range: bytes=0-99").want(t, 206).body+get("", dest, "Range: bytes=100-").want(t, 206).body != want {
			t.Errorf("%s: the ranges add up to the wrong file", dest)
		}
	}
	// A download that finds the player's bytes in the cache must not reuse them.
	etag := played.header.Get("ETag")
	for _, header := range [][]string{{"If-None-Match: " + etag}, {"If-Range: " + etag, "Range: bytes=100-"}} {
		if get("", header...).want(t, 200).body != original.body {
			t.Errorf("%s: not the original", header)
		}
	}
}

func TestDeskPagesNameOnlyCacheableFilesAndRealData(t *testing.T) {
	w := open(t, options{visited: true})
	b := w.browser()
	b.as(t, ann)
	for _, page := range []string{"film", "cut", "uploads", "help"} {
		body := b.open("/user001/workshop/"+page).want(t, 200).body
		for _, m := range regexp.MustCompile(`<script type="module" src="([^"]+)"`).FindAllStringSubmatch(body, -1) {
			if got := b.send("GET", "/user001/workshop/"+m[1], "").want(t, 200).header.Get("Cache-Control"); !strings.Contains(got, "immutable") {
				t.Errorf("%s: %s has %q", page, m[1], got)
			}
		}
		data := regexp.MustCompile(`href="([^"]+)" as="fetch"`).FindAllStringSubmatch(body, -1)
		if len(data) == 0 && page != "help" {
			t.Errorf("%s preloads no data", page)
		}
		for _, m := range data {
			var shape any = &map[string]any{}
			if m[1] == "templates" {
				shape = &[]map[string]any{}
			}
			b.send("GET", strings.Replace("/user001/workshop/"+m[1], "workshop/../", "", 1), "").want(t, 200).json(t, shape)
		}
	}
}
