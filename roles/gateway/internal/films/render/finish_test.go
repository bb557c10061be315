package render

import (
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func (f *fixture) setSoundtrack(name string, content []byte, s cut.Soundtrack) {
	s.File = files.File{Place: files.PlaceOf(files.Input, name), Ref: f.Store(content), Size: int64(len(content))}
	s.Rate, f.timeline.Soundtrack = f.timeline.Rate, &s
}

func TestSoundtrackAndMute(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"wav", "flac"} {
		f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
		f.add("muted", mediatest.Clip{Frames: 48, AudioSeconds: 2}.Bytes(t), 0, 48)
		f.add("audible", mediatest.Clip{AudioSeconds: 1}.Bytes(t), 0, 12)
		f.timeline.Clips[0].Muted = true
		// The tone begins after one second, which the in point skips.
		tone := mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "aevalsrc='0.8*gte(t,1)*sin(2*PI*1000*t)':c=stereo:s=44100:d=4", "-f", format, "-")
		f.setSoundtrack("music."+format, tone, cut.Soundtrack{Clip: cut.Clip{Start: 6, In: 24, Length: 36}, Level: -6.02, FadeIn: 8, FadeOut: 8})
		_, path := f.render()
		pcm := mediatest.FFmpeg(t, nil, "-i", path, "-af", "pan=mono|c0=c0", "-f", "s16le", "-")
		peak := func(frame int) (peak float64) { // around the middle of the frame
			for i := frame*2000 + 940; i < frame*2000+1060; i++ {
				peak = max(peak, float64(int16(binary.LittleEndian.Uint16(pcm[2*i:])))/32768)
			}
			return peak
		}
		for frame := range 47 {
			at := float64(frame) + 0.5
			if want := 0.4 * max(0, min(1, (at-6)/8, (42-at)/8)); math.Abs(peak(frame)-want) > 0.02 {
				t.Errorf("%s: frame %d has the level %.3f, want %.3f", format, frame, peak(frame), want)
			}
		}
		if peak(50) < 0.05 {
			t.Errorf("%s: the last shot has the level %.3f", format, peak(50))
		}
	}
}

func TestCorruptSoundtrackIsNamed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("clip", mediatest.Clip{Frames: 2}.Bytes(t), 0, 2)
	f.setSoundtrack("music.mp3", []byte("not audio"), cut.Soundtrack{Clip: cut.Clip{Length: 2}})
	f.call("ann", f.service.Start, 200)
	f.drain()
	if got := f.status("ann"); got.State != failed || !strings.Contains(got.Error, "soundtrack") || len(f.results()) > 0 {
		t.Errorf("the render ended as %+v", got)
	}
}

func TestFadesFromAndToBlack(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("first", mediatest.Clip{Rate: "16"}.Bytes(t), 4, 8)
	f.add("last", mediatest.Clip{}.Bytes(t), 3, 9)
	f.timeline.FadeIn, f.timeline.FadeOut = 4, 4
	take, path := f.render()
	brightness := make([]float64, f.timeline.Frames())
	for i, grey := range mediatest.FFmpeg(t, nil, "-i", path, "-pix_fmt", "gray", "-f", "rawvideo", "-") {
		brightness[i/(f.timeline.Width*f.timeline.Height)] += float64(grey)
	}
	for frame, want := range []float64{0, 0.25, 0.5, 0.75, 1, 1, 1, 1, 0.75, 0.5, 0.25, 0} {
		if got := brightness[frame] / brightness[5]; math.Abs(got-want) > 0.03 {
			t.Errorf("frame %d has %.2f of the full brightness, want %.2f", frame, got, want)
		}
	}
	if got := colourAt(t, f.save(take.Proxies.Poster, "poster.jpg")); mediatest.Distance(got, mediatest.Orange) > 4 {
		t.Errorf("the poster is %v", got)
	}
}
