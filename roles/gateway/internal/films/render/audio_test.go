package render

import (
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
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

func TestJoinsDoNotClickAndContinuedClipsDoNotDip(t *testing.T) {
	t.Parallel()
	// The channels are a quarter of a cycle apart, so every sample gives the level.
	const level, ownStep = 0.4, 0.4 * 700 / sampleRate
	drone := func(rate, seconds string) []byte {
		source := "aevalsrc=0.4*sin(700*t)|0.4*cos(700*t):s=48000:d=" + seconds
		return mediatest.Clip{Rate: rate, Frames: 48, Ext: ".mov", Args: []string{"-filter_complex", source, "-c:a", "pcm_s16le"}}.Bytes(t)
	}
	plain := drone("24", "2")
	for name, c := range map[string]struct {
		content    []byte
		ins        []int64
		muteSecond bool
		continuous bool
	}{
		"trimmed":                   {content: plain, ins: []int64{1, 8, 15, 30}},
		"muted":                     {content: plain, ins: []int64{1, 13, 25}, muteSecond: true},
		"audio ends early":          {content: drone("24", "1.96"), ins: []int64{36, 0}},
		"audio starts late":         {content: drone("24", "1.8,asetpts=PTS+0.2/TB"), ins: []int64{24, 36}, continuous: true},
		"continued":                 {content: plain, ins: []int64{1, 13, 25}, continuous: true},
		"continued at another rate": {content: drone("25", "2"), ins: []int64{1, 13, 25}, continuous: true},
	} {
		f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
		for _, in := range c.ins {
			f.add("drone.mov", c.content, in, in+12)
		}
		f.timeline.Clips[1].Muted = c.muteSecond
		_, path := f.render()
		pcm := mediatest.FFmpeg(t, nil, "-i", path, "-f", "f64le", "-")
		sample := func(i, channel int) float64 {
			return math.Float64frombits(binary.LittleEndian.Uint64(pcm[16*i+8*channel:]))
		}
		largestStep, lowest, highest := 0.0, 1.0, 0.0
		for i := sampleRate / 10; i < len(pcm)/16-sampleRate/10; i++ {
			largestStep = max(largestStep, math.Hypot(sample(i, 0)-sample(i-1, 0), sample(i, 1)-sample(i-1, 1)))
			now := math.Hypot(sample(i, 0), sample(i, 1))
			lowest, highest = min(lowest, now), max(highest, now)
		}
		t.Logf("%s: the largest step is %.2f times the drone's, and the level is %.3f to %.3f", name, largestStep/ownStep, lowest, highest)
		if largestStep > 2*ownStep || highest < 0.9*level || c.continuous != (lowest > 0.9*level) {
			t.Errorf("%s clicks, dips or is silent", name)
		}
	}
}

func TestWaveformIsComputedOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	waveform := func(file files.File) waveformStatus {
		return handlertest.Decode[waveformStatus](t, f.proxy("ann", file, "waveform", 200))
	}
	music := f.uploadFor("ann", "music.wav", mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "aevalsrc=0|floor(t)*sin(3000*t)/4:d=3:s=48000", "-f", "wav", "-"))
	if got := waveform(music); got.State != waiting {
		t.Fatalf("at first: %+v", got)
	}
	f.drain()
	got := waveform(music)
	if got.State != done || len(got.Peaks) != 3*got.PeaksPerSecond || f.step() {
		t.Fatalf("it is incomplete, or was queued again: %+v", got)
	}
	for i, peak := range got.Peaks {
		if want := i / got.PeaksPerSecond * 64; math.Abs(float64(int(peak)-want)) > 2 {
			t.Errorf("peak %d is %d, want %d", i, peak, want)
		}
	}
	if got := waveform(f.uploadFor("ann", "music.wav", []byte("not audio"))); got.active() || got.Peaks != nil {
		t.Errorf("text has the waveform %+v", got)
	}
	if f.service.sweepProxies(); len(f.service.proxies) != 0 {
		t.Error("the replaced file's waveform was kept")
	}
}
