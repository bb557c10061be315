package gateway_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// carried opens a ZIP that somebody takes home, as names with contents.
func (w *world) carried(u cluster.User, query string) map[string]string {
	w.t.Helper()
	return w.unzipped(u, "/workshop/takes/home.zip"+query)
}

func (w *world) unzipped(u cluster.User, target string) map[string]string {
	w.t.Helper()
	a := w.get(u, target).want(w.t, 200)
	z, err := zip.NewReader(strings.NewReader(a.body), int64(len(a.body)))
	if err != nil {
		w.t.Fatal(err)
	}
	out := map[string]string{}
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			w.t.Fatal(err)
		}
		raw, err := io.ReadAll(r)
		if err != nil {
			w.t.Fatalf("%s: %v", f.Name, err)
		}
		out[f.Name] = string(raw)
	}
	return out
}

// What somebody carries home are their originals by shot, the workflows with what these load, and what they said of them.
func TestWorkGoesHome(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.film(ann, "p1", "flow-a", 40)
	w.film(ann, "p2", "flow-b", 41)
	w.film(bob, "p3", "flow-a", 42)
	w.post(ann, "/userdata/workflows%2FScene%203%2FRain%3F.json", `{"id":"flow-a","nodes":[]}`).want(t, 200)
	all := w.takes(ann)
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+all[1].ID+`"],"mark":"star"}`).want(t, 200)
	w.post(ann, "/workshop/takes/note", `{"id":"`+all[1].ID+`","note":"=2+2 <b>"}`).want(t, 200)

	const rain, other = "Takes/Scene 3/Rain_/001 rain_00001_.png", "Takes/Not saved/001 rain_00002_.png"
	home := w.carried(ann, "")
	want := []string{
		"ComfyUI/user/default/workflows/Scene 3/Rain_.json", "ComfyUI/user/default/workflows/Takes/Not saved/001 rain_00002_.json",
		"ComfyUI/user/default/workflows/Takes/Scene 3/Rain_/001 rain_00001_.json", "Contact sheet.html", "Models.csv", "Takes.csv", other, rain,
	}
	for _, name := range want {
		if home[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}
	if n := strings.Count(strings.Join(slices.Collect(maps.Keys(home)), "\n"), "/Takes/"); n != 2 {
		t.Errorf("it has workflows of %d takes", n)
	}
	if home[rain] != "p1" || home[other] != "p2" || !strings.Contains(home[want[2]], `"id":"flow-a"`) {
		t.Errorf("%q, %q, %q", home[rain], home[other], home[want[2]])
	}
	if sheet := home["Contact sheet.html"]; !strings.Contains(sheet, `src="Takes/Scene%203/Rain_/001%20rain_00001_.png"`) || !strings.Contains(sheet, "=2&#43;2 &lt;b&gt;") {
		t.Errorf("the contact sheet is %s", sheet)
	}
	if !strings.Contains(home["Takes.csv"], ",star,'=2+2 <b>,") {
		t.Errorf("the table is %s", home["Takes.csv"])
	}

	for query, name := range map[string]string{"?mark=star": rain, "?only=" + all[0].ID: other, "?but=" + all[0].ID: rain} {
		some := w.carried(ann, query)
		if other := map[string]string{rain: other, other: rain}[name]; some[name] == "" || some[other] != "" {
			t.Errorf("with %s come %d files, %s %q", query, len(some), name, some[name])
		}
	}
	w.get(bob, "/workshop/takes/home.zip?only="+all[0].ID).want(t, 404)

	// What one machine keeps and is away holds up nothing else.
	w.film(ann, "p4", "flow-a", 43)
	if err := w.blobs.Remove(w.job(ann, "p4").History); err != nil {
		t.Fatal(err)
	}
	some := w.carried(ann, "")
	there := some["ComfyUI/user/default/workflows/Takes/Scene 3/Rain_/002 rain_00003_.json"] != "" // the gateway may remember it
	if said := strings.Contains(some["Contact sheet.html"], "The workflow isn't included"); some["Takes/Scene 3/Rain_/002 rain_00003_.png"] != "p4" || said == there {
		t.Errorf("a workflow is there: %t; that it is not is said: %t", there, said)
	}

	whole := w.get(ann, "/workshop/takes/home.zip").want(t, 200)
	tag := whole.header.Get("Etag")
	rest := w.ask(ask{user: ann, target: "/workshop/takes/home.zip", header: []string{"Range: bytes=1000-", "If-Range: " + tag}}).want(t, 206)
	if rest.body != whole.body[1000:] || tag == "" {
		t.Errorf("after a break come %d bytes of %d", len(rest.body), len(whole.body))
	}
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+all[0].ID+`"],"mark":"star"}`).want(t, 200)
	again := w.ask(ask{user: ann, target: "/workshop/takes/home.zip", header: []string{"Range: bytes=1000-", "If-Range: " + tag}}).want(t, 200)
	if _, err := zip.NewReader(bytes.NewReader([]byte(again.body)), int64(len(again.body))); err != nil {
		t.Error(fmt.Errorf("when something has changed the whole comes anew: %w", err))
	}
}
