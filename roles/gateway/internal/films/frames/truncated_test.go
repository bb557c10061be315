package frames

import (
	"errors"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestMissingFrameOfATruncatedVideoIsRefused(t *testing.T) {
	for name, args := range map[string]string{
		"phone.mp4":  "-movflags +faststart -g 6",
		"prores.mov": "-movflags +faststart -c:v prores",
		"camera.mxf": "-c:v mpeg2video -q:v 2 -g 6 -flags +low_delay",
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			whole := mediatest.Clip{Rate: "25", Frames: 60, Ext: name[len(name)-4:], Args: strings.Fields(args)}.Bytes(t)
			part := whole[:len(whole)*2/3]
			f.upload(name, part)
			if _, img := f.extract("upload", name, 10); mediatest.Number(img) != 10 {
				t.Errorf("frame 10 shows %d", mediatest.Number(img))
			}
			for _, frame := range []string{"50", "-1"} {
				if got := f.post(`{"upload":"`+name+`","frame":`+frame+`}`, 400); !strings.Contains(got, name+". The file is incomplete") {
					t.Errorf("frame %s: %s", frame, got)
				}
			}
			if _, err := f.service.NeedsProxy(t.Context(), "ann", f.file(name, part)); !errors.Is(err, ErrTruncated) {
				t.Errorf("asking for a proxy: %v", err)
			}
		})
	}
}

func TestOnlyAShortenedFileIsDescribedAsTruncated(t *testing.T) {
	f := newFixture(t)
	for ext, args := range map[string]string{".mp4": "-movflags +faststart", ".avi": "-c:v mjpeg", ".mxf": "-c:v mpeg2video"} {
		whole := mediatest.Clip{Rate: "25", Frames: 60, Ext: ext, Args: strings.Fields(args)}.Bytes(t)
		for size, want := range map[int]bool{len(whole): false, len(whole) * 2 / 3: true} {
			if d, err := f.service.Media.Describe(t.Context(), f.file("clip"+ext, whole[:size])); d.Truncated != want || err != nil {
				t.Errorf("%d of %d bytes of %s: %+v, %v", size, len(whole), ext, d, err)
			}
		}
	}
}
