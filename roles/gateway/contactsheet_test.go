package gateway_test

import (
	"bytes"
	"image/color"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestContactSheetHasOneColourOnlyIfTheVideoDoes(t *testing.T) {
	w := open(t, options{})
	for filter, want := range map[string]int{"null": 1, "negate=enable='lt(t,0.2)'": 2, "negate=enable='gt(t,1.7)'": 2} {
		clip := mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "color=white:s=64x64:d=2", "-vf", filter, "-qp", "0", "-f", "matroska", "-")
		ref, _, err := w.blobs.Put(t.Context(), bytes.NewReader(clip), int64(len(clip)))
		if err != nil {
			t.Fatal(err)
		}
		var video files.File
		video.Ref, video.Place.Name, video.Proxies.Millis = ref, "clip.mkv", 2000
		sheet, err := w.gw.ContactSheet(t.Context(), bob, video)
		if err != nil {
			t.Fatal(err)
		}
		img, colours := mediatest.PNG(t, sheet), map[color.Color]bool{}
		for tile := range 16 {
			colours[img.At(tile%4*160+80, tile/4*160+80)] = true
		}
		if len(colours) != want {
			t.Errorf("%s: got the colours %v, want %d", filter, colours, want)
		}
	}
}
