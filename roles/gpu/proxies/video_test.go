package proxies_test

import (
	"bytes"
	"context"
	"fmt"
	"image/jpeg"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gpu/proxies"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	os.Exit(m.Run())
}

// convert returns the poster of a file in testdata and the path of its proxy.
func convert(t *testing.T, name string) (poster []byte, proxy string) {
	t.Helper()
	if !proxies.Films() {
		t.Skip("ffmpeg is not installed")
	}
	return convertWith(t, proxies.New(""), name)
}

func convertWith(t *testing.T, maker *proxies.Maker, name string) (poster []byte, proxy string) {
	t.Helper()
	store, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1})
	if err != nil {
		t.Fatal(err)
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join("testdata", name)
	}
	source, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	ref, size, err := store.Put(t.Context(), bytes.NewReader(source), -1)
	if err != nil {
		t.Fatal(err)
	}
	made, err := maker.Make(t.Context(), store, files.NewOutput{Name: name, Ref: ref, Size: size})
	if err != nil {
		t.Fatal(err)
	}
	read := func(ref blob.Ref) []byte {
		f, err := store.Open(t.Context(), ref)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = f.Close() }() // It is only read.
		content, err := io.ReadAll(f)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	if made.Proxy == "" {
		return read(made.Poster), ""
	}
	proxy = filepath.Join(t.TempDir(), "proxy.mp4")
	if err := os.WriteFile(proxy, read(made.Proxy), 0o600); err != nil {
		t.Fatal(err)
	}
	return read(made.Poster), proxy
}

func output(t *testing.T, program, input string, args ...string) []byte {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, append([]string{"-v", "error", "-i", input}, args...)...).Output()
	if err != nil {
		t.Fatalf("%s: %v", program, err)
	}
	return out
}

// checkBars compares an image of the test clips with their colour bars in SDR, as ffmpeg's zscale converts them.
func checkBars(t *testing.T, what string, encoded []byte) {
	t.Helper()
	img, err := jpeg.Decode(bytes.NewReader(encoded))
	if err != nil {
		t.Fatal(err)
	}
	for bar, want := range [][3]int{{102, 102, 102}, {190, 190, 190}, {191, 191, 0}, {0, 191, 32}, {191, 0, 191}, {191, 0, 0}} {
		r, g, b, _ := img.At(img.Bounds().Dx()*(4*bar+1)/28, img.Bounds().Dy()/4).RGBA()
		got := [3]int{int(r >> 8), int(g >> 8), int(b >> 8)}
		for i := range got {
			tolerance := 10
			if want[i] < 50 { // gamma magnifies compression noise in a dark channel
				tolerance = 25
			}
			if diff := got[i] - want[i]; diff < -tolerance || diff > tolerance {
				t.Errorf("%s: bar %d is %v, want %v", what, bar, got, want)
				break
			}
		}
	}
}

func TestPostersAndProxiesHaveTheSourceColours(t *testing.T) {
	for _, name := range []string{"hlg.mov", "pq.mov", "bt709.mov"} {
		t.Run(name, func(t *testing.T) {
			poster, proxy := convert(t, name)
			checkBars(t, "poster", poster)
			checkBars(t, "proxy", output(t, "ffmpeg", proxy, "-frames:v", "1", "-vf", "format=rgb24", "-colorspace", "bt470bg", "-q:v", "2", "-f", "mjpeg", "-"))
			tags := output(t, "ffprobe", proxy, "-select_streams", "v", "-show_entries", "stream=color_space,color_transfer,color_primaries", "-of", "csv=p=0")
			if got := strings.TrimSpace(string(tags)); got != "bt709,bt709,bt709" {
				t.Errorf("the proxy is tagged %s", got)
			}
		})
	}
}

func TestPosterLooksLikeItsVideo(t *testing.T) {
	for name, want := range map[string]string{"anamorphic.mp4": "42x16 red", "rotated.mp4": "16x42 red", "alpha.webm": "32x16 black"} {
		poster, _ := convert(t, "../../../internal/mediafile/testdata/"+name)
		img, err := jpeg.Decode(bytes.NewReader(poster))
		if err != nil {
			t.Fatal(err)
		}
		r, g, b, _ := img.At(0, 0).RGBA()
		colour := map[[3]uint32]string{{0, 0, 0}: "black", {7, 0, 0}: "red"}[[3]uint32{r >> 13, g >> 13, b >> 13}]
		if got := fmt.Sprintf("%dx%d %s", img.Bounds().Dx(), img.Bounds().Dy(), colour); got != want {
			t.Errorf("%s: the poster is %s (%d, %d, %d), want %s", name, got, r>>8, g>>8, b>>8, want)
		}
	}
}

func TestPosterShowsTheMiddleFrame(t *testing.T) {
	poster, _ := convert(t, "../../../../deploy/test/browser/testdata/frames.mp4") // 48 frames, each numbered by six stripes
	img, err := jpeg.Decode(bytes.NewReader(poster))
	if err != nil {
		t.Fatal(err)
	}
	frame := 0
	for bit := range 6 {
		r, _, _, _ := img.At(16*bit+8, 16).RGBA()
		frame |= int(r>>15) << bit
	}
	if frame != 24 {
		t.Errorf("the poster shows frame %d, want 24", frame)
	}
}

func TestPostersAndProxiesAreDeinterlaced(t *testing.T) {
	for name, tc := range map[string]struct{ order, ext, args string }{
		"H.264":  {"tff", ".mp4", "-flags +ildct"},
		"ProRes": {"bff", ".mov", "-flags +ildct -c:v prores_ks -pix_fmt yuv422p10le"},
		"AVI":    {"tff", ".avi", "-flags +ildct -c:v mpeg4 -q:v 2"},
	} {
		t.Run(name, func(t *testing.T) {
			// Each field is 20 levels brighter than the one before.
			fields := fmt.Sprintf("geq=lum='40+40*N+20*mod(Y+%d,2)':cb=128:cr=128:i=n,setfield=%s", strings.Count(tc.order, "b"), tc.order)
			clip := mediatest.Clip{Frames: 4, Width: 64, Height: 64, Filter: fields, Ext: tc.ext, Args: strings.Fields(tc.args)}
			poster, proxy := convert(t, clip.File(t))
			if proxy == "" {
				t.Fatal("there is no proxy")
			}
			for path, want := range map[string][]byte{"-": {120}, proxy: {40, 80, 120, 160}} {
				const side = 8
				raw := mediatest.FFmpeg(t, poster, "-i", path, "-vf", fmt.Sprintf("scale=out_range=tv,format=yuv420p,crop=%d:%[1]d,extractplanes=y", side), "-f", "rawvideo", "-")
				frames := slices.Collect(slices.Chunk(raw, side*side))
				if !slices.EqualFunc(frames, want, func(frame []byte, level byte) bool {
					return slices.Min(frame) >= level-4 && slices.Max(frame) <= level+4
				}) {
					t.Errorf("got the frames %v, want the levels %v", frames, want)
				}
			}
		})
	}
}

func TestProxyOfVariableRateVideoKeepsItsFrames(t *testing.T) {
	_, proxy := convert(t, "vfr.mov")
	times := func(path string) []string {
		return strings.Fields(string(output(t, "ffprobe", path, "-select_streams", "v", "-show_entries", "frame=pts_time", "-of", "default=nk=1:nw=1")))
	}
	got, want := times(proxy), times("testdata/vfr.mov")
	if len(got) != 105 || strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("the proxy has %d frames at %v, want 105 at %v", len(got), got, want)
	}
}

func TestFFmpegRunsAtLowPriority(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only GNU nice prints the current niceness")
	}
	dir := t.TempDir()
	for name, script := range map[string]string{"ffprobe": "exit 1", "ffmpeg": "PATH=/usr/bin:/bin nice >out"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // ffmpeg may run as another user
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	store, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1})
	if err != nil {
		t.Fatal(err)
	}
	ref, size, err := store.Put(t.Context(), strings.NewReader("frame"), -1)
	if err != nil {
		t.Fatal(err)
	}
	made, err := proxies.New("").Make(t.Context(), store, files.NewOutput{Name: "frame.exr", Ref: ref, Size: size})
	if err != nil {
		t.Fatal(err)
	}
	f, err := store.Open(t.Context(), made.Poster)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // It is only read.
	var niceness int
	if _, err := fmt.Fscan(f, &niceness); err != nil || niceness < 10 {
		t.Errorf("ffmpeg ran with niceness %d (error: %v), want at least 10", niceness, err)
	}
}

// wantColour checks the middle of a file's first frame, as ffmpeg converts it by its tags.
func wantColour(t *testing.T, what, path string) {
	t.Helper()
	got := output(t, "ffmpeg", path, "-frames:v", "1", "-vf", "scale=flags=accurate_rnd+full_chroma_int,format=rgb24,crop=1:1", "-f", "rawvideo", "-")
	checkColour(t, what, got)
}

func checkColour(t *testing.T, what string, got []byte) {
	t.Helper()
	t.Log(what, got)
	for i, want := range []byte{200, 60, 40} {
		if got[i] < want-3 || got[i] > want+3 {
			t.Errorf("%s shows %v, want 200, 60, 40", what, got)
		}
	}
}

func TestPosterHasTheKnownColour(t *testing.T) {
	const folder = "../../../internal/mediafile/testdata/colour/"
	for _, name := range []string{
		"save-video-704.mp4", "save-video-1088.mp4", "save-webm-vp9-704.webm", "save-webm-vp9-1088.webm", "save-webm-av1-1088.webm",
		"tagged-1088.mp4", "trimmed-footage-1080.mp4",
	} {
		poster, proxy := convert(t, folder+name)
		img, err := jpeg.Decode(bytes.NewReader(poster))
		if err != nil {
			t.Fatal(err)
		}
		r, g, b, _ := img.At(100, 100).RGBA()
		checkColour(t, "the poster of "+name, []byte{byte(r >> 8), byte(g >> 8), byte(b >> 8)})
		if (proxy != "") != strings.Contains(name, "av1") {
			t.Errorf("%s has the proxy %q", name, proxy)
		} else if proxy != "" {
			wantColour(t, "the proxy of "+name, proxy)
		}
	}
}

// Pillow saved these as ComfyUI does: eight frames at 8 fps, in which a white square moves one step right
// over RGB 200, 60, 40. Frames 2 and 3 are the same, as are 6 and 7, so the files have six.
func TestAnimationsBecomeVideos(t *testing.T) {
	for _, name := range []string{"moving.webp", "moving-lossy.webp", "moving-transparent.webp", "moving.png", "moving.gif"} {
		_, proxy := convert(t, name)
		if proxy == "" {
			t.Fatalf("%s has no proxy", name)
		}
		wantColour(t, name, proxy)
		if tags := output(t, "ffprobe", proxy, "-show_entries", "stream=color_space,color_transfer,color_primaries", "-of", "csv=p=0"); !bytes.HasPrefix(tags, []byte("bt709,iec61966-2-1,bt709")) {
			t.Errorf("%s: the proxy is tagged %s", name, tags)
		}
		var steps []int
		for row := range slices.Chunk(output(t, "ffmpeg", proxy, "-vf", "crop=96:16:0:0,scale=6:1:flags=area,format=gray", "-f", "rawvideo", "-"), 6) {
			steps = append(steps, slices.Index(row, slices.Max(row)))
			if slices.Sort(row); row[4] > 150 {
				t.Errorf("%s: frame %d has more than one square", name, len(steps)-1)
			}
		}
		seconds := strings.TrimSpace(string(output(t, "ffprobe", proxy, "-show_entries", "format=duration", "-of", "csv=p=0")))
		want := map[bool]string{false: "1.000000", true: "0.960000"}[name == "moving.gif"] // a GIF counts in hundredths
		if got := fmt.Sprint(steps); got != "[0 1 2 2 3 4 5 5]" || seconds != want {
			t.Errorf("%s: the square is at %s, over %s seconds", name, got, seconds)
		}
	}
}

func TestPosterWaitsForFFmpegToBeInstalled(t *testing.T) {
	if !proxies.Films() {
		t.Skip("ffmpeg is not installed")
	}
	installed, maker := os.Getenv("PATH"), proxies.New("")
	t.Setenv("PATH", t.TempDir())
	maker.AwaitFFmpeg = func(context.Context) error { return os.Setenv("PATH", installed) }
	if poster, _ := convertWith(t, maker, "bt709.mov"); len(poster) == 0 {
		t.Error("the video has no poster")
	}
}

func TestBrightHDRKeepsItsHue(t *testing.T) {
	sample := mediatest.HDRSamples()[1]
	poster, proxy := convert(t, sample.Clip().File(t))
	sample.Check(t, "poster", poster)
	sample.Check(t, "proxy", output(t, "ffmpeg", proxy, "-c", "copy", "-f", "matroska", "-"))
}

func TestAudioThatBrowsersCannotPlayIsMixedIntoAProxy(t *testing.T) {
	args := strings.Fields("-filter_complex aevalsrc=0|0|0|0|0|0|0|0|0|0|0|sin(6000*t)/2:d=1 -c:a pcm_s16le")
	_, proxy := convert(t, mediatest.Clip{Ext: ".mov", Args: args}.File(t))
	if pcm := output(t, "ffmpeg", proxy, "-f", "u8", "-"); slices.Max(pcm) < 180 || len(pcm)/9600 != 10 {
		t.Errorf("the proxy has %d samples, of up to %d", len(pcm), slices.Max(pcm))
	}
}
