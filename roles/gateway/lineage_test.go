package gateway_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
)

// renderFrom queues a job for bob as ComfyUI's page does, with one loaded file, and returns its take.
func (w *world) renderFrom(class, value, name string) string {
	w.t.Helper()
	return w.render(takeJob{
		name: name, content: savedByComfyUI(w.t, "video.mp4"),
		prompt: fmt.Sprintf(`{"1":{"class_type":%q,"inputs":{"image":%q}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`, class, value),
		flow:   fmt.Sprintf(`{"id":"next","nodes":[{"type":%q,"widgets_values":[%q]}]}`, class, value),
	})
}

// addFrame stores what POST /workshop/frames would for bob. This package's tests can't run ffmpeg.
func (w *world) addFrame(name, take string, frame int64) {
	w.t.Helper()
	content := savedByComfyUI(w.t, "comment.jpg")
	w.upload(bob, "/upload/image", part{"image", name, content}).want(w.t, 200)
	record := lineage.Record{Take: take, Frame: frame, Label: "Take 1 · " + embedded}
	commands, err := record.Save(files.New(), bob, cluster.Ref(fmt.Sprintf("%x", sha256.Sum256([]byte(content)))))
	if err != nil {
		w.t.Fatal(err)
	}
	w.do(commands...)
}

func (w *world) wantLinks(take string, from, usedBy []string) {
	w.t.Helper()
	var got struct {
		From   []lineage.Source
		UsedBy []lineage.Source `json:"used_by"`
	}
	w.get(bob, "/workshop/takes/"+take).want(w.t, 200).json(w.t, &got)
	summary := func(links []lineage.Source) (out []string) {
		for _, l := range links {
			out = append(out, fmt.Sprint(l.Kind, " ", l.Take, " ", l.Frame, " ", l.Deleted))
		}
		return out
	}
	if !slices.Equal(summary(got.From), from) || !slices.Equal(summary(got.UsedBy), usedBy) {
		w.t.Errorf("from %q and used by %q, want %q and %q", summary(got.From), summary(got.UsedBy), from, usedBy)
	}
}

func TestTakesLinkToTheirSourcesBothWays(t *testing.T) {
	w := openClass(t)
	source := w.render(takeJob{name: "first.png", content: "a still"})
	w.addFrame("frame.jpg", source, 47)
	next := w.renderFrom("LoadImage", "frame.jpg", "next.mp4")
	whole := w.renderFrom("LoadImage", "first.png [output]", "whole.mp4")
	w.wantLinks(source, nil, []string{"frame " + next + " 47 false", "take " + whole + " 0 false"})
	w.wantLinks(whole, []string{"take " + source + " 0 false"}, nil)
	exported := false
	for name := range w.carried(bob, "?only="+next) {
		exported = exported || strings.HasSuffix(name, "input/frame.jpg")
	}
	if !exported {
		t.Error("the export lacks the frame")
	}

	w.upload(bob, "/upload/image", part{"image", "frame.jpg", "another picture"}, part{"overwrite", "", "true"}).want(t, 200)
	unrelated := w.renderFrom("LoadImage", "frame.jpg", "unrelated.mp4")
	w.wantLinks(unrelated, []string{"upload  0 false"}, nil)
	w.wantLinks(next, []string{"frame " + source + " 47 false"}, nil)

	w.post(bob, "/workshop/takes/remove", `{"ids":["`+source+`"]}`).want(t, 200)
	w.wantLinks(next, []string{"frame " + source + " 47 true"}, nil)
	w.wantLinks(whole, []string{"take  0 true"}, nil)
	w.post(bob, "/workshop/takes/restore", `{"ids":["`+source+`"]}`).want(t, 200)
	w.wantLinks(source, nil, []string{"frame " + next + " 47 false", "take " + whole + " 0 false"})
}

func TestIsolationOfFrames(t *testing.T) {
	w := openClass(t)
	source := w.render(takeJob{})
	w.addFrame("frame.jpg", source, 47)
	for _, body := range []string{`{"take":"` + source + `","frame":0}`, `{"upload":"frame.jpg","frame":0}`, `{"upload":"../` + string(bob) + `/input/frame.jpg","frame":0}`} {
		w.post(cat, "/workshop/frames", body).want(t, 404)
	}

	share := "/workshop/shared/" + w.share(bob, w.renderFrom("LoadImage", "frame.jpg", "next.mp4"), `{"class":true,"workflow":true}`).ID
	w.post(cat, share+"/copy", "").want(t, 200)
	for _, target := range []string{"/workshop/shared", share, "/v2/userdata", "/view?type=input&filename=frame.jpg"} {
		body := w.get(cat, target).want(t, 200).body
		for _, private := range []string{source, embedded, "used_by", lineage.Folder} {
			if strings.Contains(body, private) {
				t.Errorf("%s shows %q to a classmate", target, private)
			}
		}
	}
}
