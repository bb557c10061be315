package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestUploadsAreOfferedByTheirContent(t *testing.T) {
	w, photos := openDesk(t, nil), mediatest.Photos(t)
	heic, jpeg := photos["adobe-mirrored.heic"], photos["upside-down.jpg"]
	all := map[string][]byte{"a.hif": heic, "b.jfif": jpeg, "c": jpeg, "d.jpg": heic, "e.mp4": jpeg, "f.wav": jpeg, "right.jpg": jpeg, "notes": []byte("text")}
	for name, content := range all {
		w.upload(bob, "/upload/image", part{"image", name, string(content)}).want(t, 200)
	}
	for _, route := range []string{"/workshop/uploads", "/workshop/cut"} {
		var got struct {
			Files, Sources []struct {
				Name, Kind string
				Misnamed   bool
			}
		}
		w.get(bob, route).want(t, 200).json(t, &got)
		offered := 0
		for _, f := range append(got.Files, got.Sources...) {
			if all[f.Name] != nil && f.Kind == "picture" && f.Misnamed == (f.Name != "right.jpg") {
				offered++
			}
		}
		if offered != len(all)-1 {
			t.Errorf("%s offers %+v", route, got)
		}
	}
}

func TestContentDecidesWhatCanBeASoundtrack(t *testing.T) {
	for name, options := range map[string]string{
		"tide": "-f wav", "voice note.mp4": "-f mp4 -movflags frag_keyframe+empty_moov", "call.webm": "-f webm", "mix.mov": "-f mp3",
	} {
		w, _ := openWithCut(t)
		w.upload(ann, "/upload/image", part{"image", name, string(mediatest.FFmpeg(t, nil, strings.Fields("-f lavfi -i sine=d=0.5 "+options+" -")...))}).want(t, 200)
		var got struct{ Sounds, Sources []struct{ ID string } }
		w.get(ann, "/workshop/cut").want(t, 200).json(t, &got)
		if len(got.Sounds) != 1 || len(got.Sources) != 1 {
			t.Fatalf("with %s, the cut offers %+v", name, got)
		}
		if refusal := w.post(ann, "/workshop/cut/add", idList(got.Sounds[0].ID)).body; !strings.Contains(refusal, "Use it as the soundtrack") {
			t.Errorf("adding %s as a clip gives %s", name, refusal)
		}
		w.editCut(func(body map[string]any, _ []map[string]any) {
			body["soundtrack"] = map[string]any{"id": got.Sounds[0].ID}
		}).want(t, 200)
		w.post(ann, "/workshop/cut/render", "{}").want(t, 200)
		w.awaitRender("")
		movie := w.carried(ann, "")["Films/Untitled film/Untitled film.mp4"]
		if loudest := slices.Max(mediatest.FFmpeg(t, []byte(movie), "-i", "-", "-f", "u8", "-")); loudest < 135 {
			t.Errorf("%s is silent in the render", name)
		}
	}
}
