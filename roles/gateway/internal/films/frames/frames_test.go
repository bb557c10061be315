package frames

import (
	"fmt"
	"image"
	"image/color"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/mediatest"
	"github.com/ahelme/comfyume/roles/picture"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	picture.Main()
	os.Exit(m.Run())
}

// fixture extracts frames for ann.
type fixture struct {
	*handlertest.Workshop
	t       testing.TB
	service *Service
	takes   map[string]lineage.Take
}

func newFixture(t testing.TB) *fixture {
	w := handlertest.New(t)
	f := &fixture{Workshop: w, t: t, takes: map[string]lineage.Take{}}
	f.service = &Service{
		Media:  media.New(media.Config{Files: w.Tables.Files, Blobs: w.Blobs, Propose: w.Propose, Quotas: w.Quotas, Take: w.Blobs.Put, Logger: w.Logger, Now: time.Now}),
		System: w.System(), Takes: f, Runner: ffmpeg.New(w.Blobs),
	}
	return f
}

func (f *fixture) Source(_ *web.Call, id string) (lineage.Take, error) { return f.takes[id], nil }

func (f *fixture) upload(name string, content []byte) {
	f.Commit(&files.PutInput{User: "ann", Place: files.PlaceOf(files.Input, name), Ref: f.Store(content), Size: int64(len(content)), Overwrite: true})
}

func (f *fixture) addTake(id string, contents ...[]byte) {
	take := lineage.Take{ID: id, Label: "Take 3 · Harbour", Number: 3}
	for _, content := range contents {
		take.Files = append(take.Files, files.File{Place: files.PlaceOf(files.Output, "private.mp4"), Ref: f.Store(content), Size: int64(len(content))})
	}
	f.takes[id] = take
}

func (f *fixture) post(body string, status int) string {
	f.t.Helper()
	return handlertest.NewRequest(f.t, "ann", "POST /workshop/frames", body).Serve(f.service.Extract, status)
}

// extract returns the response and the stored image.
func (f *fixture) extract(kind, name string, frame int) (response, image.Image) {
	f.t.Helper()
	return f.extractWith(fmt.Sprintf(`{%q:%q,"frame":%d}`, kind, name, frame))
}

func (f *fixture) extractWith(body string) (response, image.Image) {
	f.t.Helper()
	r := handlertest.Decode[response](f.t, f.post(body, 200))
	stored, _ := f.service.Media.UserFile("ann", r.Value)
	file, err := f.Blobs.Open(f.t.Context(), stored.Ref)
	handlertest.Check(f.t, err)
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(file)
	handlertest.Check(f.t, err)
	return r, mediatest.PNG(f.t, data)
}

func firstFrame(t *testing.T, name string, content []byte) image.Image {
	f := newFixture(t)
	f.upload(name, content)
	_, img := f.extract("upload", name, 0)
	return img
}

// remux copies a file's streams without encoding them again.
func remux(t *testing.T, name string, args ...string) []byte {
	path := filepath.Join(t.TempDir(), name)
	mediatest.FFmpeg(t, nil, append(args, "-c", "copy", path)...)
	data, err := os.ReadFile(path)
	handlertest.Check(t, err)
	return data
}

func TestExtractedFrameIsTheRequestedOne(t *testing.T) {
	groups := []string{"-g", "12"}
	ends := map[int]int{0: 0, 35: 35, Last: 59}
	for name, tc := range map[string]struct {
		clip mediatest.Clip
		want map[int]int
	}{
		"16.mp4":           {mediatest.Clip{Rate: "16", Args: groups}, ends},
		"23.976.mp4":       {mediatest.Clip{Rate: "24000/1001", Args: groups}, ends},
		"24.mp4":           {mediatest.Clip{Args: groups}, map[int]int{0: 0, 1: 1, 35: 35, 36: 36, 59: 59, Last: 59}},
		"longer audio.mp4": {mediatest.Clip{AudioSeconds: 6, Args: groups}, map[int]int{59: 59, Last: 59}},
		"23.976.webm":      {mediatest.Clip{Rate: "24000/1001", Ext: ".webm", Args: []string{"-c:v", "libvpx", "-g", "12"}}, ends},
		"misnamed.mp4":     {mediatest.Clip{Ext: ".mkv"}, map[int]int{35: 35}},
		"open groups.mp4":  {mediatest.Clip{Args: []string{"-x264-params", "open-gop=1:keyint=12:b-adapt=0:scenecut=0"}}, map[int]int{35: 35, 47: 47}},
		"no index.avi":     {mediatest.Clip{Ext: ".avi", Args: []string{"-c:v", "mjpeg", "-q:v", "3"}}, ends},
		"animated.gif":     {mediatest.Clip{Rate: "25", Ext: ".gif", Filter: "split[a][b];[a]palettegen[p];[b][p]paletteuse", Args: []string{"-c:v", "gif"}}, map[int]int{35: 35, Last: 59}},
		"animated.png":     {mediatest.Clip{Rate: "25", Ext: ".apng", Args: []string{"-c:v", "apng"}}, map[int]int{35: 35, Last: 59}},
		// Frames 30 to 59 last three times as long, so the player counts about 12 frames per second.
		"variable.mp4":   {mediatest.Clip{Filter: "setpts='if(lt(N,30),N,3*N-60)'", Args: []string{"-fps_mode", "passthrough", "-bf", "0"}}, map[int]int{5: 10, 31: 40, Last: 59}},
		"late start.mkv": {mediatest.Clip{Ext: ".mkv", Args: []string{"-output_ts_offset", "0.5"}}, map[int]int{0: 0, 47: 47, 59: 59, Last: 59}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			tc.clip.Frames = 60
			f.upload(name, tc.clip.Bytes(t))
			for frame, want := range tc.want {
				if _, img := f.extract("upload", name, frame); mediatest.Number(img) != want {
					t.Errorf("frame %d shows %d, want %d", frame, mediatest.Number(img), want)
				}
			}
		})
	}
}

func TestFramesAreCountedAfterTheEditList(t *testing.T) {
	f := newFixture(t)
	f.upload("trimmed.mp4", remux(t, "trimmed.mp4", "-ss", "0.5", "-i", mediatest.Clip{Frames: 60}.File(t)))
	for frame, want := range map[int]int{0: 12, 30: 42, Last: 59} {
		if _, img := f.extract("upload", "trimmed.mp4", frame); mediatest.Number(img) != want {
			t.Errorf("frame %d shows %d, want %d", frame, mediatest.Number(img), want)
		}
	}
}

// Only the end of this file can be decoded in time: it holds six hours of video.
func TestLastFrameOfALongClipIsReachedBySeeking(t *testing.T) {
	f := newFixture(t)
	f.upload("long.mp4", remux(t, "long.mp4", "-stream_loop", "4319", "-i", mediatest.Clip{Rate: "2", Frames: 10, Width: 1920, Height: 1088}.File(t)))
	if r, img := f.extract("upload", "long.mp4", Last); mediatest.Number(img) != 9 || r.Value != "long frame 43200.png" {
		t.Errorf("%s shows %d", r.Value, mediatest.Number(img))
	}
}

func TestColoursAreKept(t *testing.T) {
	for _, height := range []int{704, 1088} {
		for _, tagged := range []bool{false, true} {
			clip := mediatest.Clip{Frames: 2, Width: 1280, Height: height, BT709: tagged, ComfyUI: true}
			got := mediatest.Colour(firstFrame(t, "colour.mp4", clip.Bytes(t)))
			t.Logf("%d lines, BT.709 %v: %v", height, tagged, got)
			if mediatest.Distance(got, mediatest.Orange) > 3 {
				t.Errorf("%d lines, BT.709 %v: got %v, want %v", height, tagged, got, mediatest.Orange)
			}
		}
	}
}

// In PQ, a signal of 58% is HDR's reference white, which would otherwise come out as mid-grey.
func TestHDRIsToneMapped(t *testing.T) {
	clip := mediatest.Clip{Frames: 2, Colour: color.RGBA{R: 148, G: 148, B: 148}, Filter: "setparams=color_trc=smpte2084:color_primaries=bt2020:colorspace=bt2020nc"}
	want := color.RGBA{R: 226, G: 226, B: 226}
	if got := color.RGBAModel.Convert(firstFrame(t, "hdr.mp4", clip.Bytes(t)).At(160, 150)).(color.RGBA); mediatest.Distance(got, want) > 4 {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRotationAndPixelAspectAreApplied(t *testing.T) {
	data := mediatest.Clip{Frames: 2, First: 9, Filter: "transpose=cclock,setsar=2"}.Bytes(t)
	// This is the matrix of a track header, which ffmpeg's versions set with different options.
	matrix := strings.Index(string(data), "tkhd") + 44
	copy(data[matrix:], []byte{0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 255, 255, 0, 0, 0, 0, 0, 0})
	if img := firstFrame(t, "phone.mp4", data); img.Bounds().Size() != image.Pt(320, 384) || mediatest.Number(img) != 9 {
		t.Errorf("got %v, showing %d", img.Bounds(), mediatest.Number(img))
	}
}

func TestAlphaIsKept(t *testing.T) {
	for ext, codec := range map[string][]string{".webm": {"-c:v", "libvpx-vp9", "-pix_fmt", "yuva420p"}, ".mov": {"-c:v", "prores_ks", "-pix_fmt", "yuva444p10le"}} {
		clip := mediatest.Clip{Frames: 2, Filter: "format=yuva420p,lutyuv=a=128", Ext: ext, Args: codec}
		if got := mediatest.Colour(firstFrame(t, "alpha"+ext, clip.Bytes(t))); got.A < 125 || got.A > 131 || mediatest.Distance(got, mediatest.Orange) > 3 {
			t.Errorf("%s: got %v", ext, got)
		}
	}
}

func TestFrameBecomesOneUploadWithItsSource(t *testing.T) {
	f := newFixture(t)
	clip := mediatest.Clip{}.Bytes(t)
	f.addTake("a", clip)
	f.addTake("b", clip)
	first, _ := f.extract("take", "a", 23)
	again, _ := f.extract("take", "a", Last)
	other, _ := f.extract("take", "b", 23)
	if first != again || first.Value != "Take 3 frame 24.png" || first.Label != "Frame 24 of Take 3 · Harbour" || other.Value != "Take 3 frame 24 (1).png" {
		t.Fatalf("got %+v, %+v and %+v", first, again, other)
	}
	uploads := f.service.Media.Uploads("ann")
	f.Tables.Files(func(table *files.Table) {
		var got []string
		for _, u := range uploads {
			s := lineage.NewIndex(table, "ann", nil).Sources([]lineage.Input{{Value: u.Place.Name, Ref: u.Ref}})[0]
			got = append(got, fmt.Sprint(s.Take, " ", s.Frame, " ", s.Millis))
		}
		if slices.Sort(got); !slices.Equal(got, []string{"a 23 959", "b 23 959"}) || table.Used("ann").Inputs != uploads[0].Size+uploads[1].Size {
			t.Errorf("recorded %q, using %+v", got, table.Used("ann"))
		}
	})
	f.FreeSpace = 0
	f.post(`{"take":"a","frame":1}`, 507)
}

func TestLastFrameOfAnImageSequence(t *testing.T) {
	f := newFixture(t)
	still := func(n int) []byte {
		return mediatest.Clip{Frames: 1, First: n, Ext: ".tiff", Args: []string{"-c:v", "tiff", "-pix_fmt", "rgb24"}}.Bytes(t)
	}
	f.addTake("a", still(7), still(8))
	if r, img := f.extract("take", "a", Last); mediatest.Number(img) != 8 || r.Value != "Take 3 frame 2.png" {
		t.Errorf("%s shows %d", r.Value, mediatest.Number(img))
	}
}

func TestRefusalsSayWhyAndStoreNothing(t *testing.T) {
	f := newFixture(t)
	f.upload("clip.mp4", mediatest.Clip{}.Bytes(t))
	f.upload("list.mp4", []byte("#EXTM3U\n#EXTINF:4,\nclip.mp4\n#EXT-X-ENDLIST\n"))
	f.upload("moving.webp", mediatest.Clip{Frames: 3, Ext: ".webp", Args: []string{"-c:v", "libwebp_anim"}}.Bytes(t))
	f.upload("tone.wav", mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "sine=d=0.1", "-f", "wav", "-"))
	for body, want := range map[string]string{
		`{"upload":"clip.mp4"}`:                             "frame number",
		`{"upload":"clip.mp4","frame":-2}`:                  "frame number",
		`{"upload":"clip.mp4","take":"a","frame":0}`:        "either a take or an upload",
		`{"upload":"clip.mp4","frame":24}`:                  "ends at frame 24",
		`{"upload":"clip.mp4","frame":9223372036854775807}`: "ends at frame 24",
		`{"upload":"list.mp4","frame":0}`:                   "may be corrupt",
		`{"upload":"moving.webp","frame":-1}`:               "animated WebP",
		`{"upload":"tone.wav","frame":0}`:                   "only audio",
	} {
		if got := f.post(body, 400); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", body, got)
		}
	}
	f.post(`{"upload":"gone.mp4","frame":0}`, 404)
	t.Setenv("PATH", t.TempDir())
	if got := f.post(`{"upload":"clip.mp4","frame":0}`, 503); !strings.Contains(got, "needs ffmpeg") {
		t.Errorf("without ffmpeg: %s", got)
	}
	if n := len(f.service.Media.Uploads("ann")); n != 4 {
		t.Errorf("there are %d uploads", n)
	}
}
