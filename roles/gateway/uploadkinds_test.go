package gateway_test

import (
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

func TestAudioWithoutAnExtensionIsOfferedAsASoundtrack(t *testing.T) {
	w := openDesk(t, nil)
	w.upload(bob, "/upload/image", part{"image", "tide", string(mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "sine=d=0.1", "-f", "wav", "-"))}).want(t, 200)
	var got struct{ Sounds []struct{ Name string } }
	w.get(bob, "/workshop/cut").want(t, 200).json(t, &got)
	if len(got.Sounds) != 1 {
		t.Errorf("the sounds are %v", got.Sounds)
	}
}
