package frames

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// leadIn saves the lead-in of an upload, and returns a copy of it. Both are zero if it has none.
func (f *fixture) leadIn(upload string, fps float64) (lead *LeadIn, path string) {
	c := &web.Call{Life: f.t.Context(), User: "ann"}
	lead, err := f.service.FindLeadIn(c, Request{Upload: upload}, fps)
	if handlertest.Check(f.t, err); lead == nil {
		return nil, ""
	}
	handlertest.Check(f.t, f.service.SaveLeadIn(c, lead))
	stored, _ := f.service.Media.UserFile("ann", lead.File)
	file, err := f.Blobs.Open(f.t.Context(), stored.Ref)
	handlertest.Check(f.t, err)
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(file)
	handlertest.Check(f.t, err)
	path = filepath.Join(f.t.TempDir(), "lead.mov")
	handlertest.Check(f.t, os.WriteFile(path, data, 0o600))
	return lead, path
}

func TestLeadInEndsOnTheChosenFrame(t *testing.T) {
	f := newFixture(t)
	f.addTake("sound", mediatest.Clip{Frames: 60, AudioSeconds: 2.47}.Bytes(t))
	f.addTake("silent", mediatest.Clip{Frames: 60, Rate: "50"}.Bytes(t))
	for _, tc := range []struct {
		take               string
		frame              int
		fps                float64
		count, first, last int
		samples            int
	}{
		{"sound", Last, 24, 25, 35, 59, 12 * audioBlock},
		{"sound", 23, 24, 17, 7, 23, 8 * audioBlock},
		{"sound", 8, 24, 9, 0, 8, 5 * audioBlock},
		{"sound", 40, 48, 25, 28, 40, 6 * audioBlock},
		{"silent", 57, 25, 25, 9, 57, 0},
	} {
		frame, _ := f.extract("take", tc.take, tc.frame)
		lead, path := f.leadIn(frame.Value, tc.fps)
		got, samples := mediatest.Numbers(t, path), 0
		if lead.Sound {
			samples = len(mediatest.FFmpeg(t, nil, "-i", path, "-ac", "1", "-f", "u8", "-"))
		}
		if len(got) != tc.count || lead.Frames != tc.count || got[0] != tc.first || got[len(got)-1] != tc.last || samples != tc.samples {
			t.Errorf("%+v: the lead-in has %d samples and the frames %v", tc, samples, got)
		}
		if tc.frame != Last {
			continue
		}
		if again, _ := f.leadIn(frame.Value, tc.fps); again.File != lead.File {
			t.Errorf("the same lead-in was saved as %s and %s", lead.File, again.File)
		}
	}
}

func TestSomeImagesHaveNoLeadIn(t *testing.T) {
	f := newFixture(t)
	f.upload("clip.mp4", mediatest.Clip{Frames: 30}.Bytes(t))
	early, _ := f.extract("upload", "clip.mp4", 7)
	cropped, _ := f.extractWith(`{"upload":"clip.mp4","frame":29,"crop":{"x":0,"y":0,"width":0.5,"height":1}}`)
	last, _ := f.extract("upload", "clip.mp4", Last)
	for _, name := range []string{early.Value, cropped.Value, "missing.png"} {
		if lead, _ := f.leadIn(name, 24); lead != nil {
			t.Errorf("%s has a lead-in", name)
		}
	}
	f.upload("clip.mp4", mediatest.Clip{Frames: 31}.Bytes(t))
	if lead, _ := f.leadIn(last.Value, 24); lead != nil {
		t.Error("a frame has a lead-in from the video that replaced its own")
	}
}
