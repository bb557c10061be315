package render

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestPartsOfAClipJoinUp(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	// The sound is a ramp, so each sample shows its time.
	ramp := []string{"-filter_complex", "aevalsrc=(t-1)/2|(t-1)/2:s=48000:d=2[a]", "-map", "0:v", "-map", "[a]", "-c:a", "pcm_s16le"}
	f.add("clip", mediatest.Clip{Rate: "16", Frames: 32, BT709: true, Ext: ".mov", Args: ramp}.Bytes(t), 16, 28)
	workspace, err := f.service.cfg.Runner.NewWorkspace(t.TempDir())
	handlertest.Check(t, err)
	defer func() { handlertest.Check(t, workspace.Close()) }()
	e := &encoder{Timeline: &f.timeline, format: formatOf(&f.timeline), user: "ann", frames: f.service.cfg.Frames, workspace: workspace}
	clip := &e.Clips[0]
	var video, audio bytes.Buffer
	for _, part := range [][2]int64{{0, 4}, {4, 7}, {11, 7}} { // The last two begin within a source frame.
		handlertest.Check(t, e.encodeVideo(t.Context(), clip, part[0], part[1], &video))
	}
	handlertest.Check(t, e.encodeAudio(t.Context(), clip, &audio))
	var want []int
	for i := range clip.Length {
		want = append(want, int(e.SourceFrame(*clip, i)))
	}
	path := filepath.Join(t.TempDir(), "parts.h264")
	handlertest.Check(t, os.WriteFile(path, video.Bytes(), 0o600))
	if got := mediatest.Numbers(t, path); !slices.Equal(got, want) {
		t.Errorf("the frames are %v, want %v", got, want)
	}
	for i := edgeFade; i < int(e.sampleAt(clip.Length))-edgeFade; i++ {
		got, want := int(binary.LittleEndian.Uint16(audio.Bytes()[i*bytesPerSample:])), i*(1<<14)/sampleRate
		if max(got-want, want-got) > 2 {
			t.Fatalf("sample %d is %d, want %d", i, got, want)
		}
	}
}

func TestRenderNamesATruncatedClip(t *testing.T) {
	t.Parallel()
	whole := mediatest.Clip{Frames: 30, BT709: true, Ext: ".mov", Args: []string{"-c:v", "prores", "-movflags", "+faststart"}}.Bytes(t)
	const frameHeader = "icpf"
	twenty := bytes.Join(bytes.SplitN(whole, []byte(frameHeader), 22)[:21], []byte(frameHeader))
	twenty = twenty[:len(twenty)-4] // without the next frame's size

	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("camera.mov", twenty, 18, 23)
	f.call("ann", f.service.Start, 200)
	f.drain()
	if got := f.status("ann"); got.State != failed || !strings.HasPrefix(got.Error, "Couldn't render camera.mov. The file is incomplete") {
		t.Errorf("with three frames missing, the status is %+v", got)
	}

	f.timeline.Clips = nil
	f.add("camera.mov", twenty, 18, 22)
	if _, path := f.render(); !slices.Equal(mediatest.Numbers(t, path), []int{18, 19, 19, 19}) {
		t.Errorf("with two frames missing, the render has %v", mediatest.Numbers(t, path))
	}
}

func TestFullRangeBT709KeepsItsColoursAndBlackBars(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	clip := mediatest.Clip{Frames: 2, Width: 192, BT709: true, Filter: "scale=in_range=tv:out_range=pc,format=yuvj420p", Args: []string{"-color_range", "pc"}}
	f.add("clip", clip.Bytes(t), 0, 2)
	_, path := f.render()
	if got := colourAt(t, path); !f.timeline.Clips[0].Description.Colour.FullRange || mediatest.Distance(got, mediatest.Orange) > 3 {
		t.Errorf("%+v is rendered in %v", f.timeline.Clips[0].Description.Colour, got)
	}
	if corner := mediatest.FFmpeg(t, nil, "-i", path, "-vf", "crop=2:2:0:0", "-frames:v", "1", "-f", "rawvideo", "-"); !bytes.Equal(corner, []byte{16, 16, 16, 16, 128, 128}) {
		t.Errorf("the bars are %v in YUV", corner)
	}
}

func TestBrightHDRKeepsItsHue(t *testing.T) {
	t.Parallel()
	for _, sample := range mediatest.HDRSamples() {
		f, content := newFixture(t, mediafile.Fraction{Num: 24, Den: 1}), sample.Clip().Bytes(t)
		f.add("hdr.mp4", content, 0, 1)
		f.add("hdr.mp4", content, 1, 2) // This one finds the table in the workspace.
		_, path := f.render()
		sample.Check(t, "render", readFile(t, path))
		frame, err := f.service.cfg.Frames.Poster(t.Context(), "ann", f.timeline.Clips[0].File, 64)
		handlertest.Check(t, err)
		sample.Check(t, "frame", frame)
	}
}
