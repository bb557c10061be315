//go:build nodynamic

package frames

import (
	"context"
	"image"
	"image/color"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestPhotosAreExtractedUprightAndInSRGB(t *testing.T) {
	race.SkipSlow(t)
	mediatest.FFmpeg(t, nil, "-version")
	for name, content := range mediatest.Photos(t) {
		img := firstFrame(t, name, content)
		mediatest.CheckPhoto(t, name, img)
		if corner := color.RGBAModel.Convert(img.At(4, 0)).(color.RGBA); corner.R < 240 || corner.B < 240 {
			t.Errorf("%s starts with %v instead of magenta", name, corner)
		}
		if size := img.Bounds().Size(); size != image.Pt(320, 192) {
			t.Errorf("%s has the size %v", name, size)
		}
	}
}

func TestTruncatedPhotoIsLeftToFFmpegOrRefused(t *testing.T) {
	race.SkipSlow(t)
	mediatest.FFmpeg(t, nil, "-version")
	photos := mediatest.Photos(t)
	jpeg, heic := photos["p3-rotated.jpg"], photos["adobe-mirrored.heic"]
	if size := firstFrame(t, "cut off.jpg", jpeg[:len(jpeg)-20]).Bounds().Size(); size.X*size.Y != 320*192 {
		t.Errorf("the JPEG has the size %v", size)
	}
	f := newFixture(t)
	f.upload("cut off.heic", heic[:len(heic)/2])
	if got := f.post(`{"upload":"cut off.heic","frame":0}`, 400); !strings.Contains(got, "can't be read") {
		t.Errorf("the HEIC is refused with %s", got)
	}
}

// photoUses are the uses of the upload "photo".
var photoUses = map[string]func(*fixture){
	"start": func(f *fixture) { f.post(`{"upload":"photo","frame":0}`, 200) },
	"crop": func(f *fixture) {
		f.post(`{"upload":"photo","frame":0,"crop":{"x":0,"y":0,"width":1,"height":0.75}}`, 200)
	},
	"thumbnail": func(f *fixture) { f.view("400") },
	"player":    func(f *fixture) { f.view("1920") },
}

func (f *fixture) view(side string) {
	if got := handlertest.NewRequest(f.t, "ann", "GET /view?type=input&filename=photo&small="+side, "").Serve(f.service.Media.View, 200); !strings.HasPrefix(got, "\xff\xd8") {
		f.t.Errorf("the copy of %s pixels is not a JPEG", side)
	}
}

type countingBlobs struct {
	blob.Store
	opened int
}

func (b *countingBlobs) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	b.opened++
	return b.Store.Open(ctx, ref)
}

func TestPhotoIsConvertedOnceForAllUses(t *testing.T) {
	race.SkipSlow(t)
	mediatest.FFmpeg(t, nil, "-version")
	f := newFixture(t)
	blobs := &countingBlobs{Store: f.Blobs}
	f.service.Media = media.New(media.Config{Files: f.Tables.Files, Blobs: blobs, Propose: f.Propose, Quotas: f.Quotas, Take: f.Blobs.Put, Logger: f.Logger, Now: time.Now})
	f.upload("photo", mediatest.Photos(t)["adobe-mirrored.heic"])
	photoUses["start"](f)
	for name, use := range photoUses {
		blobs.opened = 0
		use(f)
		if blobs.opened > 0 {
			t.Errorf("%s read the original again", name)
		}
	}
}

// BenchmarkSecondUseOfAPhoto reports CPU seconds, including those of child processes.
func BenchmarkSecondUseOfAPhoto(b *testing.B) {
	photo, err := os.ReadFile(os.Getenv("PHOTO"))
	if err != nil {
		b.Skipf("set PHOTO to a 12-megapixel HEIC: %v", err)
	}
	cpu := func() (seconds float64) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var usage syscall.Rusage
			handlertest.Check(b, syscall.Getrusage(who, &usage))
			seconds += time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
		}
		return seconds
	}
	for b.Loop() {
		f := newFixture(b)
		f.upload("photo", photo)
		for i, name := range []string{"thumbnail", "start", "start", "player", "crop", "crop"} {
			before := cpu()
			photoUses[name](f)
			b.ReportMetric(cpu()-before, string(rune('1'+i))+"-"+name+"-s")
		}
	}
}
