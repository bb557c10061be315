package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const projectorAt = "/workshop/projector/"

func (w *world) projectorPass(by signin.Identity) string {
	w.t.Helper()
	pass, _, err := w.sign.NewProjector(by)
	if err != nil {
		w.t.Fatal(err)
	}
	return pass
}

// shareClip gives bob a video take with private text in its name and metadata, shares it as request says, and returns the share's ID.
func (w *world) shareClip(private, request string) int64 {
	w.t.Helper()
	clip, err := os.ReadFile("internal/media/clipinfo/testdata/16.mp4")
	if err != nil {
		w.t.Fatal(err)
	}
	name := private + canary() + ".mp4"
	metadata := fmt.Sprintf("\x00\x00\x00%cudta%s", 8+len(private), private)
	w.upload(bob, "/upload/image", part{"type", "", "output"}, part{"image", name, string(clip) + metadata}).want(w.t, 200)
	var list struct {
		Takes []struct {
			ID   string
			File struct{ Filename string }
		}
	}
	if err := json.Unmarshal([]byte(w.get(bob, "/workshop/takes").body), &list); err != nil {
		w.t.Fatal(err)
	}
	var share struct {
		ID int64 `json:"id,string"`
	}
	for _, take := range list.Takes {
		if take.File.Filename == name {
			err = json.Unmarshal([]byte(w.post(bob, "/workshop/takes/"+url.PathEscape(take.ID)+"/share", request).want(w.t, 200).body), &share)
		}
	}
	if err != nil || share.ID == 0 {
		w.t.Fatalf("%s was not shared: %v", name, err)
	}
	return share.ID
}

func TestIsolationOfTheProjector(t *testing.T) {
	w := open(t, options{visited: true})
	private := canary()
	listed := w.shareClip(private, `{"instructor":true,"title":"Ferry"}`)
	withdrawn := w.shareClip(private, `{"class":true,"title":"Withdrawn"}`)
	unlisted := w.shareClip(private, `{"class":true,"title":"`+private+`"}`)
	forAnn := w.shareClip(private, `{"people":["`+string(ann)+`"],"title":"`+private+`"}`)
	w.do(&sharing.SetPlaylist{Shares: []int64{listed, withdrawn, forAnn}})
	w.post(bob, fmt.Sprintf("/workshop/shared/%d/comments", listed), `{"text":"`+private+`"}`).want(t, 200)
	w.asInstructor(&course.Edit{Title: new("Summer school")})
	pass := w.projectorPass(signin.Identity{})
	get := func(path string, status int) string {
		t.Helper()
		a := w.ask(ask{target: projectorAt + path + "pass=" + pass}).want(t, status)
		if strings.Contains(a.body+fmt.Sprint(a.header), private) {
			t.Errorf("%s shows something private: %v %.300q", path, a.header, a.body)
		}
		return a.body
	}

	get(fmt.Sprintf("clips/%d?play=1&", withdrawn), 200)
	w.post(bob, fmt.Sprintf("/workshop/shared/%d/withdraw", withdrawn), `{}`).want(t, 200)
	if body := get("playlist?", 200); strings.Count(body, `"id"`) != 1 || !strings.Contains(body, "Ferry") || !strings.Contains(body, "Summer school") {
		t.Errorf("the playlist is %s", body)
	}
	for _, variant := range []string{"", "play=1&"} {
		get(fmt.Sprintf("clips/%d?%s", listed, variant), 200)
	}
	for _, id := range []int64{withdrawn, unlisted, forAnn, 0, 999} {
		for _, variant := range []string{"", "play=1&", "proxy=1&", "poster=1&"} {
			get(fmt.Sprintf("clips/%d?%s", id, variant), 404)
		}
	}
	get(fmt.Sprintf("clips/%d/comments?", listed), 404)

	// The pass opens nothing else, and nothing else opens the playlist.
	for _, target := range []string{"/admin/api/shares", "/workshop/shared", "/" + string(bob) + "/workshop/takes"} {
		w.ask(ask{target: target + "?pass=" + pass}).want(t, 401)
		w.ask(ask{target: target, header: []string{"Authorization: Bearer " + pass}}).want(t, 401)
		w.ask(ask{target: target, header: []string{"Cookie: comfyume=" + pass}}).want(t, 401)
	}
	w.ask(ask{target: "/look/" + pass + "/api/settings"}).want(t, 403)
	for _, path := range []string{"playlist", "clips/" + strconv.FormatInt(listed, 10)} {
		w.get(bob, projectorAt+path).want(t, 403)
		for _, other := range []string{"", pass[1:], w.session(bob), strings.TrimPrefix(w.look(bob, signin.Identity{}), "/look/")} {
			w.ask(ask{target: projectorAt + path + "?pass=" + other}).want(t, 403)
		}
	}
}

func TestAProjectorPassEnds(t *testing.T) {
	w := open(t, options{visited: true})
	for _, end := range []func(tab signin.Identity) error{
		func(tab signin.Identity) error { return w.sign.EndTab(t.Context(), tab) },
		func(signin.Identity) error { w.do(&people.EndPass{Name: boss, All: true}); return nil },
		func(signin.Identity) error { w.later.Store(int64(signin.ProjectorLife)); return nil },
	} {
		once, err := w.sign.HandOver(signin.Identity{User: boss, Instructor: true})
		if err != nil {
			t.Fatal(err)
		}
		proof, err := w.sign.NewTab(once)
		if err != nil {
			t.Fatal(err)
		}
		tab, err := w.sign.Bearer("Bearer " + proof)
		if err != nil {
			t.Fatal(err)
		}
		playlist := ask{target: projectorAt + "playlist?pass=" + w.projectorPass(tab)}
		w.ask(playlist).want(t, 200)
		if err := end(tab); err != nil {
			t.Fatal(err)
		}
		w.ask(playlist).want(t, 403)
	}
}
