package render

import (
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// peakOf returns the largest sample in a movie's audio after a filter, where 1 is full scale.
func peakOf(t *testing.T, movie []byte, filter string) (peak float64) {
	for pcm := mediatest.FFmpeg(t, movie, "-i", "-", "-af", filter, "-f", "f64le", "-"); len(pcm) > 0; pcm = pcm[8:] {
		peak = max(peak, math.Abs(math.Float64frombits(binary.LittleEndian.Uint64(pcm))))
	}
	return peak
}

func readFile(t *testing.T, path string) []byte {
	content, err := os.ReadFile(path)
	handlertest.Check(t, err)
	return content
}

func TestSoundtracksOfEveryKindRenderAndPlay(t *testing.T) {
	t.Parallel()
	picture := mediatest.Clip{Frames: 4}.Bytes(t)
	for name, c := range map[string]struct {
		options string
		proxy   bool
	}{
		"mono.aiff":     {"-ar 11025", true},
		"loop.caf":      {"-c:a alac", true},
		"lossless.m4a":  {"-c:a alac -ar 192000", true},
		"fourteen.wav":  {"-af pan=14C|c13=c0", true},
		"surround.flac": {"-af pan=5.1|FC=c0", true},
		"no header.mp3": {"-q:a 0 -write_xing 0 -id3v2_version 0", false},
	} {
		f, path := newFixture(t, mediafile.Fraction{Num: 24, Den: 1}), filepath.Join(t.TempDir(), name)
		mediatest.FFmpeg(t, nil, append(strings.Fields("-f lavfi -i aevalsrc=floor(t)*sin(3000*t)/2:d=2 "+c.options), path)...)
		file := f.uploadFor("ann", name, readFile(t, path))
		if d, err := f.service.cfg.Frames.Media.Describe(t.Context(), file); err != nil || math.Abs(d.Audio.Seconds-2) > 0.06 {
			t.Errorf("%s is described as %+v, %v", name, d.Audio, err)
		}
		if got := f.proxyStatus("ann", file); (got.State != "") != c.proxy {
			t.Errorf("%s has the proxy status %+v", name, got)
		}
		if f.drain(); c.proxy && peakOf(t, []byte(f.proxy("ann", file, "1", 200)), "atrim=1.9") < 0.1 {
			t.Errorf("%s is silent at the end of its proxy", name)
		}
		f.add("clip", picture, 0, 4)
		f.setSoundtrack(name, readFile(t, path), cut.Soundtrack{Clip: cut.Clip{In: 24, Length: 4}})
		if _, movie := f.render(); peakOf(t, readFile(t, movie), "anull") < 0.1 {
			t.Errorf("%s is silent in the render", name)
		}
	}
}

func TestLoudMixIsLimitedWithoutDistortion(t *testing.T) {
	t.Parallel()
	const loud = "aevalsrc=sin(2000*t)|sin(2000*t):d=1"
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("two tracks", mediatest.Clip{Ext: ".mov", Args: []string{"-filter_complex", loud + ",asplit", "-c:a", "pcm_s16le"}}.Bytes(t), 0, 24)
	f.setSoundtrack("music.wav", mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", loud, "-f", "wav", "-"), cut.Soundtrack{Clip: cut.Clip{Length: 24}})
	_, path := f.render()
	peak, harmonics := peakOf(t, readFile(t, path), "anull"), peakOf(t, readFile(t, path), "bandreject=318.3,atrim=0.3:0.7")
	if peak < 0.7 || peak >= 1 || harmonics > 0.03 {
		t.Errorf("the mix peaks at %.3f, with harmonics of %.3f", peak, harmonics)
	}
}
