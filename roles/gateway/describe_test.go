package gateway_test

import (
	"os"
	"strings"
	"testing"
)

func mediaSample(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile("../internal/mediafile/testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestOwnerAndViewersGetTheSameDescription(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{name: "rain.mp4", content: mediaSample(t, "timecode.mp4")})
	const (
		own  = "/view?filename=rain.mp4&info=1"
		want = `{"kind":"video","format":"mp4","codec":"avc1","width":32,"height":16,"colour":{"matrix":6,"full_range":true},` +
			`"frames":10,"seconds":0.4,"rate":{"num":25,"den":1},"timecode":"18:45:23:10"}`
	)
	shared := "/workshop/shared/" + w.share(bob, take, `{"instructor":true}`).ID + "/media?info=1"
	for _, got := range []string{w.get(bob, own).want(t, 200).body, w.get(staff, shared).want(t, 200).body} {
		if strings.TrimSpace(got) != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	w.get(cat, own).want(t, 404)
	w.get(cat, shared).want(t, 404)

	w.render(takeJob{name: "broken.mp4", content: "not a video"})
	if got := w.get(bob, "/view?filename=broken.mp4&info=1").want(t, 200).body; strings.TrimSpace(got) != "{}" {
		t.Errorf("an unreadable file is described as %s", got)
	}
}

func TestExportHasTimecodesAndAnimations(t *testing.T) {
	w := openClass(t)
	for name, want := range map[string]string{
		"timecode.mp4":  "18:45:23:10 18:45:23:20",
		"animated.webp": "00:00:00:00 00:00:00:12",
		"animated.png":  "00:00:00:00 00:00:00:12",
	} {
		take := w.render(takeJob{name: name, content: mediaSample(t, name)})
		w.post(bob, "/workshop/takes/mark", `{"ids":["`+take+`"],"mark":"star"}`).want(t, 200)
		home := w.carried(bob, "?only="+take)
		if edl := home["Starred films.edl"]; !strings.Contains(edl, want) || takesCSV(t, home)[0]["Seconds"] == "" {
			t.Errorf("%s has no length in Takes.csv, or its source is not %s in\n%s", name, want, edl)
		}
	}
}
