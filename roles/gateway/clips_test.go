package gateway_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

func TestCopiedPhoneVideoLosesItsLocation(t *testing.T) {
	w := openClass(t)
	take := w.takeWithInput("phone.mov", savedByComfyUI(t, "phone.mov"))
	if got := w.get(bob, "/workshop/takes/"+take+"/share").want(t, 200).body; got != `{"uncleaned":[]}` {
		t.Errorf("the owner is asked about %s", got)
	}
	w.post(cat, "/workshop/shared/"+w.share(bob, take, `{"class":true,"workflow":true}`).ID+"/copy", "").want(t, 200)
	if got := w.get(cat, "/view?type=input&filename=phone.mov").want(t, 200).body; strings.Contains(got, "+151.2") {
		t.Error("the copy still has the location")
	}
}

func TestUploadThatCannotBeCleanedNeedsItsOwnersConsent(t *testing.T) {
	for name, content := range map[string]string{"photo.heic": "\x00\x00\x00\x0cftypheic", "camcorder.ts": savedByComfyUI(t, "unsupported/video.ts")} {
		w := openClass(t)
		take, copied := w.takeWithInput(name, content), "/view?type=input&filename="+name
		if got := w.get(bob, "/workshop/takes/"+take+"/share").want(t, 200).body; got != `{"uncleaned":["`+name+`"]}` {
			t.Errorf("the owner is asked about %s", got)
		}
		route := "/workshop/shared/" + w.share(bob, take, `{"class":true,"workflow":true}`).ID + "/copy" // as a release shares it
		if got := w.post(cat, route, "").want(t, 200).body; !strings.Contains(got, `"missing":["`+name+`"]`) || !strings.Contains(got, `"uncleaned":["`+name+`"]`) {
			t.Errorf("copy = %s", got)
		}
		w.get(cat, copied).want(t, 404)

		if !w.share(bob, take, `{"class":true,"workflow":true,"allow_uncleaned":true}`).AllowUncleaned {
			t.Error("the consent was not kept")
		}
		w.post(cat, route, "").want(t, 200)
		if w.get(cat, copied).want(t, 200).body != content {
			t.Errorf("%s was changed", name)
		}
	}
}

func TestTakeThatCannotBeCleanedNeedsItsOwnersConsent(t *testing.T) {
	w := openClass(t)
	for _, name := range []string{"drone.mp4", "photo.heic", "photo.avif", "scan.tiff", "camcorder.mts", "tape.mpg", "memo.aiff"} {
		take := w.render(takeJob{name: name, content: savedByComfyUI(t, "unsupported/subtitles.mp4")})
		if got := w.get(bob, "/workshop/takes/"+take+"/share").want(t, 200).body; !strings.Contains(got, name) {
			t.Errorf("%s: the owner is asked about %s", name, got)
		}
		w.post(bob, "/workshop/takes/"+take+"/share", `{"class":true,"workflow":true}`).want(t, 400)
		w.get(cat, "/workshop/"+w.share(bob, take, `{"class":true,"workflow":true,"allow_uncleaned":true}`).Route).want(t, 200)
	}
}

func TestProxyDoesNotExcuseAKeyInTheOriginal(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{name: "master.mxf", content: embedded, proxies: w.taggedProxies(), flow: `{"nodes":[{"widgets_values":{"api_key":"0123456789"}}]}`})
	if got := w.post(bob, "/workshop/takes/"+take+"/share", `{"class":true,"workflow":true}`).want(t, 400).body; !strings.Contains(got, "API key") {
		t.Errorf("the refusal is %s", got)
	}
	w.share(bob, take, `{"class":true}`)
}

func TestConsentThatCannotBeStoredSharesNothing(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: 12})
	take := w.render(takeJob{name: "photo.heic", content: embedded})
	w.post(bob, "/workshop/takes/"+take+"/share", `{"class":true,"workflow":true,"allow_uncleaned":true}`).want(t, 409)
	if mine := w.shares(bob).Mine; len(mine) > 0 {
		t.Errorf("the refused share was stored: %+v", mine)
	}
}

func TestCopiedVideoKeepsItsColours(t *testing.T) {
	for _, name := range []string{"save-video-1088.mp4", "save-webm-vp9-1088.webm"} {
		raw, err := os.ReadFile("../internal/mediafile/testdata/colour/" + name)
		if err != nil {
			t.Fatal(err)
		}
		w := openClass(t)
		w.post(cat, w.copyWithInput(name, string(raw)), "").want(t, 200)
		got := w.get(cat, "/view?type=input&filename="+name).want(t, 200).body
		if d, err := mediafile.Describe(t.Context(), strings.NewReader(got), int64(len(got))); err != nil || d.Colour.Matrix != 6 || strings.Contains(got, "class_type") {
			t.Errorf("the copy of %s has a prompt or no tags: %+v, %v", name, d, err)
		}
	}
}

func TestOnlyPlayersGetColourTags(t *testing.T) {
	w := openClass(t)
	matrix := func(content string) int {
		d, err := mediafile.Describe(t.Context(), strings.NewReader(content), int64(len(content)))
		if err != nil {
			t.Fatal(err)
		}
		return d.Colour.Matrix
	}
	for _, name := range []string{"save-video-1088.mp4", "save-webm-vp9-1088.webm"} {
		raw, err := os.ReadFile("../internal/mediafile/testdata/colour/" + name)
		if err != nil {
			t.Fatal(err)
		}
		share := w.share(bob, w.render(takeJob{name: name, content: string(raw)}), `{"class":true}`)
		if !bytes.Equal([]byte(w.get(bob, "/view?filename="+name).body), raw) {
			t.Errorf("the download of %s was changed", name)
		}
		for _, original := range []string{"/view?filename=" + name, "/workshop/" + share.Route + "?v=1"} {
			download, play := w.get(bob, original).want(t, 200), w.get(bob, original+"&play=1").want(t, 200)
			if matrix(download.body) != 0 || matrix(play.body) != 6 {
				t.Errorf("%s: the download has matrix %d, and the playback copy %d", original, matrix(download.body), matrix(play.body))
			}
			get := func(header ...string) string {
				a := w.ask(ask{user: bob, target: original + "&play=1", header: header})
				return fmt.Sprint(a.status, " ", a.body)
			}
			own, other := play.header.Get("ETag"), download.header.Get("ETag")
			if get("Range: bytes=-500", "If-Range: "+own) != "206 "+play.body[len(play.body)-500:] || get("Range: bytes=-500", "If-Range: "+other) != "200 "+play.body || get("If-None-Match: "+own) != "304 " {
				t.Errorf("%s: ranges or validators disagree with the whole", original)
			}
		}
	}
}
