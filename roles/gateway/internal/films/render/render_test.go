package render

import (
	"bytes"
	"context"
	"encoding/binary"
	"image/color"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
	"github.com/ahelme/comfyume/roles/picture"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	picture.Main()
	os.Exit(m.Run())
}

// fixture renders one timeline for whoever asks.
type fixture struct {
	*handlertest.Workshop
	t        testing.TB
	service  *Service
	timeline cut.Timeline
	recorded cluster.Ref
	history  string
	ahead    time.Duration // of the real time
}

func newFixture(t testing.TB, rate mediafile.Fraction) *fixture {
	w := handlertest.New(t)
	f := &fixture{Workshop: w, t: t, timeline: cut.Timeline{Rate: rate, Width: 320, Height: 192}}
	f.timeline.Film, f.service = film.FirstID, f.gateway("a")
	return f
}

// gateway returns a newly started service on the workshop's data.
func (f *fixture) gateway(node cluster.NodeID) *Service {
	sys, runner := f.System(), ffmpeg.New(f.Blobs)
	sys.Now = func() time.Time { return time.Now().Add(f.ahead) }
	store := media.New(media.Config{Files: f.Tables.Files, Blobs: f.Blobs, Propose: f.Propose, Quotas: f.Quotas, Take: f.Blobs.Put, Logger: f.Logger, Now: time.Now})
	documents := userdata.New(userdata.Config{
		Files: f.Tables.Files, Classroom: f.Tables.Classroom, Blobs: f.Blobs, Propose: f.Propose, Quotas: f.Quotas, Logger: f.Logger,
		Templates: func() *templates.Set { return &templates.Set{} },
	})
	s := New(Config{
		System: sys, Node: node, Replica: f, Films: film.Store{System: sys, Documents: documents}, Cuts: f, Frames: &frames.Service{Media: store, Runner: runner}, Runner: runner,
	})
	f.t.Cleanup(func() { s.Run(f.t.Context()) }) // The context has ended, so this only deletes temporary files.
	return s
}

func (f *fixture) At() (string, uint64) { return f.history, 0 }

func (f *fixture) Timeline(*web.Call) (cut.Timeline, error) { return f.timeline, nil }

func (f *fixture) FromSnapshot(context.Context, cluster.User, string, []byte) (cut.Timeline, error) {
	return f.timeline, nil
}

func (f *fixture) WholeClip(c context.Context, file files.File) (cut.Clip, error) {
	d, err := f.service.cfg.Frames.Media.Describe(c, file)
	return cut.Clip{File: file, Description: d, Rate: d.Rate, Out: d.Frames}, err
}

func (f *fixture) RecordRender(_ context.Context, _ cluster.User, ref cluster.Ref, _ *cut.Timeline) error {
	f.recorded = ref
	return nil
}

func (f *fixture) step() bool { return f.service.runStep(f.t.Context(), f.service.queue) }

// drain works until the queue is empty.
func (f *fixture) drain() {
	for f.step() {
	}
}

// add appends frames in to out of a file. Without content it appends a gap.
func (f *fixture) add(name string, content []byte, in, out int64) {
	clip := cut.Clip{Name: name, In: in, Out: out, Start: f.timeline.Frames(), Rate: f.timeline.Rate, Gap: content == nil}
	if content != nil {
		d, err := mediafile.Describe(f.t.Context(), bytes.NewReader(content), int64(len(content)))
		handlertest.Check(f.t, err)
		clip.File, clip.Description = files.File{Place: files.PlaceOf(files.Input, name), Ref: f.Store(content), Size: int64(len(content))}, d
		if clip.Still = d.Frames == 0; !clip.Still {
			clip.Rate = d.Rate
		}
	}
	clip.Length = int64(math.Round(float64(out-in) * f.timeline.Rate.Float() / clip.Rate.Float()))
	f.timeline.Clips = append(f.timeline.Clips, clip)
}

func (f *fixture) call(user cluster.User, handler func(*web.Call), code int) string {
	f.t.Helper()
	return handlertest.NewRequest(f.t, user, "POST /workshop/cut/render", "{}").Serve(handler, code)
}

func (f *fixture) status(user cluster.User) status {
	return handlertest.Decode[status](f.t, f.call(user, f.service.Status, 200))
}

func (f *fixture) results() (all []files.File) {
	f.Tables.Files(func(t *files.Table) { t.Results("ann", func(file *files.File) { all = append(all, *file) }) })
	return all
}

func (f *fixture) save(ref cluster.Ref, name string) string {
	file, err := f.Blobs.Open(f.t.Context(), ref)
	handlertest.Check(f.t, err)
	defer func() { _ = file.Close() }()
	content, err := io.ReadAll(file)
	handlertest.Check(f.t, err)
	path := filepath.Join(f.t.TempDir(), name)
	handlertest.Check(f.t, os.WriteFile(path, content, 0o600))
	return path
}

// render returns the new take and the path of its content.
func (f *fixture) render() (files.File, string) {
	f.t.Helper()
	f.call("ann", f.service.Start, 200)
	f.drain()
	got, all := f.status("ann"), f.results()
	if got.State != done || len(all) != 1 || got.Take != takes.FileID(&all[0]) || got.Rendered != got.Frames {
		f.t.Fatalf("status %+v, results %+v", got, all)
	}
	if f.recorded != all[0].Ref {
		f.t.Error("the render has no record")
	}
	return all[0], f.save(all[0].Ref, "cut.mp4")
}

func colourAt(t *testing.T, path string, options ...string) color.RGBA {
	args := slices.Concat([]string{"-i", path}, options, []string{"-sws_flags", "accurate_rnd+full_chroma_int", "-frames:v", "1", "-f", "image2pipe", "-c:v", "png", "-"})
	return mediatest.Colour(mediatest.PNG(t, mediatest.FFmpeg(t, nil, args...)))
}

func TestEveryFrameIsTheTimelines(t *testing.T) {
	t.Parallel()
	sources := []struct {
		clip    mediatest.Clip
		in, out int64
	}{
		{mediatest.Clip{Rate: "16", Frames: 48, First: 1000}, 27, 48},
		{mediatest.Clip{Rate: "24000/1001", Frames: 60, First: 2000, AudioSeconds: 4}, 31, 55},
		{mediatest.Clip{Rate: "24", First: 3000, Width: 160, Height: 160}, 0, 1},
		{mediatest.Clip{Rate: "100", Frames: 50, First: 4000}, 3, 50},
		{mediatest.Clip{Rate: "25", Frames: 40, First: 5000, Ext: ".webm"}, 30, 40},
	}
	for _, rate := range []mediafile.Fraction{{Num: 24, Den: 1}, {Num: 30000, Den: 1001}} {
		f := newFixture(t, rate)
		var want []int
		for _, s := range sources {
			f.add("clip", s.clip.Bytes(t), s.in, s.out)
			clip := f.timeline.Clips[len(f.timeline.Clips)-1]
			for i := range clip.Length {
				want = append(want, s.clip.First+int(f.timeline.SourceFrame(clip, i)))
			}
		}
		f.add("deleted", nil, 0, 3)
		f.add("still", mediatest.FFmpeg(t, nil, "-i", mediatest.Clip{First: 7}.File(t), "-frames:v", "1", "-f", "image2pipe", "-c:v", "png", "-"), 0, 4)
		want = append(want, -1, -1, -1, 7, 7, 7, 7)

		take, path := f.render()
		if got := mediatest.Numbers(t, path); !slices.Equal(got, want) {
			t.Errorf("at %v fps the frames are\n%v, want\n%v", rate, got, want)
		}
		d, err := f.service.cfg.Frames.Media.Describe(t.Context(), take)
		if err != nil || d.Rate != rate || d.Variable || d.Colour.Matrix != 1 || math.Abs(d.Audio.Seconds-d.Seconds) > 0.03 {
			t.Errorf("at %v fps the render is %+v, %v", rate, d, err)
		}
	}
}

func TestColoursAreKept(t *testing.T) {
	t.Parallel()
	for _, tagged := range []bool{false, true} {
		f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
		f.add("clip", mediatest.Clip{Frames: 2, BT709: tagged}.Bytes(t), 0, 2)
		take, path := f.render()
		for name, file := range map[string]string{"movie": path, "poster": f.save(take.Proxies.Poster, "poster.jpg")} {
			if got := colourAt(t, file); mediatest.Distance(got, mediatest.Orange) > 3 {
				t.Errorf("tagged %v: the %s shows %v, want %v", tagged, name, got, mediatest.Orange)
			}
		}
	}
}

func TestAudioFollowsThePicture(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("silent", mediatest.Clip{}.Bytes(t), 0, 12)
	f.add("the tone ends first", mediatest.Clip{Frames: 72, AudioSeconds: 2.5}.Bytes(t), 48, 72)
	f.add("the tone is longer", mediatest.Clip{AudioSeconds: 3}.Bytes(t), 12, 24)
	f.add("deleted", nil, 0, 12)
	_, path := f.render()
	pcm := mediatest.FFmpeg(t, nil, "-i", path, "-ac", "1", "-ar", "48000", "-f", "s16le", "-")
	const samplesPerFrame = 2000
	var got strings.Builder
	for frame := range int(f.timeline.Frames()) {
		mark := "."
		for i := 900; i < 1100; i++ { // the middle of the frame
			if int16(binary.LittleEndian.Uint16(pcm[2*(frame*samplesPerFrame+i):])) > 1000 {
				mark = "#"
			}
		}
		got.WriteString(mark)
	}
	silence, tone := strings.Repeat(".", 12), strings.Repeat("#", 12)
	if want := silence + tone + silence + tone + silence; got.String() != want {
		t.Errorf("frames with sound:\n%s, want\n%s", &got, want)
	}
}

func TestFilesThatPlayThroughAProxy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	clip := mediatest.Clip{Frames: 4, AudioSeconds: 1}
	f.add("proxy", clip.Bytes(t), 1, 3)
	f.add("proxy", clip.Bytes(t), 0, 2)
	for i, original := range []mediatest.Clip{
		{Frames: 4, Ext: ".webp", Args: []string{"-c:v", "libwebp_anim"}},
		{Frames: 4, AudioSeconds: 1, Ext: ".avi", Args: []string{"-c:v", "mjpeg", "-c:a", "pcm_s16le"}},
	} {
		c, content := &f.timeline.Clips[i], original.Bytes(t)
		c.File = files.File{Ref: f.Store(content), Size: int64(len(content)), Proxies: files.Proxies{Proxy: c.File.Ref}}
		var err error
		c.Description, err = f.service.cfg.Frames.Media.Describe(t.Context(), c.File)
		handlertest.Check(t, err)
	}
	_, path := f.render()
	if got := mediatest.Numbers(t, path); !slices.Equal(got, []int{1, 2, 0, 1}) {
		t.Errorf("the frames are %v", got)
	}
	pcm := mediatest.FFmpeg(t, nil, "-ss", "0.1", "-i", path, "-f", "s8", "-")
	if !slices.ContainsFunc(pcm, func(sample byte) bool { return int8(sample) > 4 }) {
		t.Error("the AVI is silent")
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	refused := func(code int, want string) {
		t.Helper()
		if got := f.call("ann", f.service.Start, code); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
	clip := mediatest.Clip{}.Bytes(t)
	f.add("deleted", nil, 0, 24)
	refused(400, "no clips")
	f.add("clip", clip, 0, 24)
	f.FreeSpace = 1000
	refused(507, "the disk is full")
	f.add("deleted", nil, 0, MaxMinutes*60*24)
	refused(400, "up to 10 minutes")
	if got := f.status("ann"); got.State != "" {
		t.Errorf("status %+v", got)
	}
}

func TestQueueIsPrivateAndCanBeLeft(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("clip", mediatest.Clip{}.Bytes(t), 0, 2)
	f.call("bob", f.service.Start, 200)
	f.call("ann", f.service.Cancel, 200)
	if ann, bob := f.status("ann"), f.status("bob"); ann.State != "" || bob.State != waiting {
		t.Fatalf("ann %+v, bob %+v", ann, bob)
	}
	f.call("ann", f.service.Start, 200)
	f.call("ann", f.service.Start, 409)
	if got := f.status("ann"); got.Ahead != 1 {
		t.Errorf("status %+v", got)
	}
	f.call("bob", f.service.Cancel, 200)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.service.Run(ctx) })
	defer running.Wait()
	defer stop()
	for f.status("ann").State == waiting || f.status("ann").State == rendering {
		time.Sleep(10 * time.Millisecond)
	}
	if ann, bob := f.status("ann"), f.status("bob"); ann.State != done || bob.State != "" {
		t.Errorf("ann %+v, bob %+v", ann, bob)
	}
}

func TestRenderDoesNotReachTheNextOwnerOfAUsername(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("clip", mediatest.Clip{}.Bytes(t), 0, 2)
	f.call("ann", f.service.Start, 200)
	f.Commit(&people.Remove{Name: "ann"}, &people.Put{Name: "ann", Hash: "another"})
	f.drain()
	f.switchTo(f.gateway("a"))
	f.drain()
	if got := f.status("ann"); got.State != "" || len(f.results()) > 0 {
		t.Errorf("status %+v, results %+v", got, f.results())
	}
}

func TestCorruptClipIsNamed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	content := mediatest.Clip{}.Bytes(t)
	f.add("Harbour", content, 0, 2)
	content = slices.Clone(content)
	clear(content[bytes.Index(content, []byte("mdat"))+4 : bytes.Index(content, []byte("moov"))-4])
	f.add("Ferry", content, 0, 2)
	f.timeline.Clips[1].Number = 5
	f.call("ann", f.service.Start, 200)
	f.drain()
	if got := f.status("ann"); got.State != failed || !strings.Contains(got.Error, "Shot 5 (Ferry)") || len(f.results()) > 0 {
		t.Errorf("status %+v, results %+v", got, f.results())
	}
	if f.call("ann", f.service.Cancel, 200); f.status("ann").State != "" {
		t.Error("the failure can't be dismissed")
	}
}

func TestLargeCutsAreScaledDown(t *testing.T) {
	for _, c := range [][4]int{{3840, 2160, 1920, 1080}, {2160, 3840, 1080, 1920}, {1920, 1088, 1920, 1088}, {2048, 2048, 1088, 1088}, {321, 1, 322, 2}} {
		if got := formatOf(&cut.Timeline{Width: c[0], Height: c[1]}); got.width != c[2] || got.height != c[3] {
			t.Errorf("%d by %d becomes %+v", c[0], c[1], got)
		}
	}
}

func TestRendersAreNamedAfterTheTitle(t *testing.T) {
	for title, want := range map[string]string{"The Lighthouse": "The Lighthouse (id).mp4", "灯台 1/2... or not...": "灯台 1_2... or not (id).mp4", "..": "Cut (id).mp4", "My cut": "Untitled film (id).mp4"} {
		if got := placeOf(title, "id").Name; got != want {
			t.Errorf("%q is stored as %q", title, got)
		}
	}
}

func TestRenderNameHasNoAPIKey(t *testing.T) {
	if name := placeOf("Pier hf_"+strings.Repeat("aB3xY7", 6), "id").Name; strings.Contains(name, "aB3xY7") || !strings.HasPrefix(name, "Pier") {
		t.Errorf("the render is named %q", name)
	}
}
