package render

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

var heavy = mediatest.Clip{BT709: true}.WithBitRate(6e6)

func (f *fixture) preview(file files.File, value string, code int) string {
	f.t.Helper()
	return handlertest.NewRequest(f.t, "ann", "GET /view?light="+value, "").Serve(func(c *web.Call) { f.service.ServeProxy(c, file) }, code)
}

func (f *fixture) previewStatus(file files.File) previewStatus {
	f.t.Helper()
	return handlertest.Decode[previewStatus](f.t, f.preview(file, "status", 200))
}

// makePreview returns a preview's content.
func (f *fixture) makePreview(file files.File) string {
	f.t.Helper()
	f.previewStatus(file)
	for f.service.takeTurn(f.t.Context(), f.service.queue) {
	}
	return f.preview(file, f.previewStatus(file).ID, 200)
}

func TestPreviewIsLightAndHasTheSameFrames(t *testing.T) {
	t.Parallel()
	f, clip := newFixture(t, mediafile.Fraction{Num: 24, Den: 1}), heavy
	clip.Rate, clip.Frames, clip.AudioSeconds = "24000/1001", 120, 5
	file := f.uploadFor("ann", "a.mp4", clip.Bytes(t))
	content, path := f.makePreview(file), filepath.Join(t.TempDir(), "preview.mp4")
	handlertest.Check(t, os.WriteFile(path, []byte(content), 0o600))
	d, err := mediafile.Describe(t.Context(), strings.NewReader(content), int64(len(content)))
	if rate := 8 * len(content) / 5; err != nil || rate < 1.2e6 || rate > 1.65e6 || d.Rate != (mediafile.Fraction{Num: 24000, Den: 1001}) || d.Audio.Channels != 2 {
		t.Errorf("the preview has %d bit/s, and is %+v, %v", rate, d, err)
	}
	if got, want := mediatest.Numbers(t, path), mediatest.Numbers(t, f.save(file.Ref, "a.mp4")); len(got) != 120 || !slices.Equal(got, want) {
		t.Errorf("the frames are %v, want %v", got, want)
	}
	id := f.previewStatus(file).ID
	f.proxy("ann", file, "1&light="+id, 404)
	if got := f.previewStatus(f.uploadFor("ann", "light.mp4", []byte(content))); got.State != "" {
		t.Errorf("a light clip has the status %+v", got)
	}

	f.service = f.gateway("b")
	f.makePreview(file)
	f.preview(file, id, 404)
	f.uploadFor("ann", "a.mp4", []byte("replaced"))
	if f.service.sweepProxies(); len(f.service.proxies) > 0 {
		t.Error("the preview of a replaced file is kept")
	}
}

func TestPreviewsWaitForRendersAndFollowNewTakes(t *testing.T) {
	t.Parallel()
	f, content := newFixture(t, mediafile.Fraction{Num: 24, Den: 1}), heavy.Bytes(t)
	f.Commit(&files.PutInput{User: "ann", Place: files.PlaceOf(files.Output, "a.mp4"), Ref: f.Store(content), Size: int64(len(content))})
	take := f.results()[0]
	if f.service.previewTakesAfter(t.Context(), 0); len(f.service.proxies) > 0 {
		t.Error("a gateway that nobody uses made a preview")
	}
	f.previewStatus(f.uploadFor("ann", "first.mp4", append(slices.Clone(content), 0, 0, 0, 8, 'f', 'r', 'e', 'e')))
	if f.service.previewTakesAfter(t.Context(), take.Created); len(f.service.proxies) > 1 {
		t.Error("a stored take got a preview before it was needed")
	}
	if newest := f.service.previewTakesAfter(t.Context(), take.Created-1); len(f.service.proxies) != 2 || newest != take.Created {
		t.Error("a new take got no preview")
	}
	f.add("b.mp4", content, 0, 24)
	f.call("ann", f.service.Start, 200)
	for f.status("ann").active() {
		f.service.takeTurn(t.Context(), f.service.queue)
	}
	if render, preview := f.status("ann"), f.previewStatus(take); render.State != done || preview.State != waiting {
		t.Errorf("the render is %+v, and the preview %+v", render, preview)
	}
}

func TestPreviewsNeedSpaceAndFFmpegAndWaitApartForTheBucket(t *testing.T) {
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	file := f.uploadFor("ann", "a.mp4", heavy.Bytes(t))
	f.previewStatus(file)
	f.service.cfg.Quotas = quota.New(quota.Config{Now: time.Now, Admit: func(cluster.User, quota.Upload) error { return syscall.ENOSPC }})
	f.service.releasePreviews()
	if got := f.previewStatus(file); got.State != "" {
		t.Errorf("on a full disk: %+v", got)
	}
	f.Blobs = &bucket{Store: f.Blobs, offloaded: file.Ref}
	f.service = f.gateway("a")
	if f.previewStatus(file); f.service.takeTurn(t.Context(), f.service.queue) || f.service.streamed.previews.next() == nil {
		t.Error("a file in the bucket can hold up local renders")
	}
	t.Setenv("PATH", t.TempDir())
	f.service = f.gateway("a")
	if got := f.previewStatus(file); got.State != "" {
		t.Errorf("without ffmpeg: %+v", got)
	}
}

// BenchmarkPreview reports what the preview of a five-second take costs.
func BenchmarkPreview(b *testing.B) {
	cpu := func() float64 {
		var used syscall.Rusage
		handlertest.Check(b, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &used))
		return float64(used.Utime.Nano()+used.Stime.Nano()) / 1e9
	}
	for _, rate := range []int{2.5e6, 6e6} {
		b.Run(fmt.Sprint(rate), func(b *testing.B) {
			f := newFixture(b, mediafile.Fraction{Num: 24, Den: 1})
			file := f.uploadFor("ann", "a.mp4", mediatest.Clip{Width: 1280, Height: 704, Frames: 120, AudioSeconds: 5, ComfyUI: true}.WithBitRate(rate).Bytes(b))
			before, size := cpu(), 0
			for b.Loop() {
				f.service = f.gateway("a")
				size = len(f.makePreview(file))
			}
			b.ReportMetric((cpu()-before)/float64(b.N), "cpu-s")
			b.ReportMetric(float64(size)/1e6, "MB")
			b.ReportMetric(float64(file.Size)/1e6, "original-MB")
		})
	}
}
