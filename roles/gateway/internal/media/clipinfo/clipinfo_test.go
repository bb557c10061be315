package clipinfo_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// clips are 16×16 files written by ffmpeg, with what ffprobe -count_frames reports for them.
var clips = map[string]string{
	"24-stereo.mp4":       "121 frames, 5.042 s, 24.000 fps, 2 channels",
	"16.mp4":              "81 frames, 5.062 s, 16.000 fps, 0 channels",
	"16-trimmed.mp4":      "65 frames, 4.062 s, 16.000 fps, 0 channels",
	"23.976.mp4":          "121 frames, 5.047 s, 23.976 fps, 0 channels",
	"25-mono.mov":         "50 frames, 2.000 s, 25.000 fps, 1 channels",
	"30-fragmented.mp4":   "60 frames, 2.000 s, 30.000 fps, 0 channels",
	"variable.mov":        "105 frames, 4.000 s, 26.250 fps, 0 channels, variable",
	"24-stereo.webm":      "24 frames, 1.000 s, 24.000 fps, 2 channels",
	"23.976-streamed.mkv": "121 frames, 5.047 s, 23.976 fps, 0 channels",
	"variable.mkv":        "105 frames, 4.001 s, 26.243 fps, 0 channels, variable",
}

type memoryFile struct {
	*bytes.Reader
	io.Closer
}

// open takes a blob's name for a file in testdata.
func open(_ context.Context, ref cluster.Ref) (blob.File, error) {
	raw, err := os.ReadFile(filepath.Join("testdata", string(ref)))
	if ref == "camera.avi" {
		raw, err = []byte("RIFF....AVI "), nil
	}
	return memoryFile{bytes.NewReader(raw), io.NopCloser(nil)}, err
}

func TestDescribe(t *testing.T) {
	for name, want := range clips {
		info, err := clipinfo.New(open).Describe(t.Context(), files.File{Ref: cluster.Ref(name)})
		got := fmt.Sprintf("%d frames, %.3f s, %.3f fps, %d channels", info.Frames, info.Seconds, info.Rate.Float(), info.Audio.Channels)
		if info.Variable {
			got += ", variable"
		}
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
		}
		if info.Width != 16 || info.Height != 16 {
			t.Errorf("%s: got %d×%d pixels, want 16×16", name, info.Width, info.Height)
		}
	}
}

func TestProxyGivesOnlyTiming(t *testing.T) {
	got, err := clipinfo.New(open).Describe(t.Context(), files.File{Ref: "camera.avi", Proxies: files.Proxies{Proxy: "25-mono.mov"}})
	want := mediafile.Description{
		Kind: mediafile.KindVideo, Format: "avi", Frames: 50, Seconds: 2, Rate: mediafile.Fraction{Num: 25, Den: 1}, Audio: mediafile.Audio{Channels: 1},
	}
	if err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestFileIsReadOnceButFailuresAreRetried(t *testing.T) {
	opened, offline := 0, errors.New("offline")
	c := clipinfo.New(func(ctx context.Context, ref cluster.Ref) (blob.File, error) {
		if opened++; opened == 1 {
			return nil, offline
		}
		return open(ctx, ref)
	})
	for _, want := range []error{offline, nil, nil} {
		if _, err := c.Describe(t.Context(), files.File{Ref: "16.mp4"}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if opened != 2 {
		t.Errorf("the file was opened %d times, want 2", opened)
	}
}

type countingFile struct {
	memoryFile
	reads int
}

func (f *countingFile) ReadAt(p []byte, at int64) (int, error) {
	f.reads++
	return f.memoryFile.ReadAt(p, at)
}

func TestPlaybackDoesNotScanTheBlocks(t *testing.T) {
	raw, err := os.ReadFile("../../../../internal/mediafile/testdata/colour/save-webm-vp9-1088.webm")
	if err != nil {
		t.Fatal(err)
	}
	const blocks, block = 1000, "\xa3\x85\x81\x00\x00\x00\x00"
	raw = append(raw, strings.Repeat(block, blocks)...)
	file := &countingFile{memoryFile: memoryFile{bytes.NewReader(raw), io.NopCloser(nil)}}
	c := clipinfo.New(func(context.Context, cluster.Ref) (blob.File, error) { return file, nil })
	if _, changes, err := c.ForPlayback(t.Context(), "long.webm", file, file.Size()); err != nil || changes != "-bt601" || file.reads >= blocks {
		t.Errorf("got %q, %v after %d reads", changes, err, file.reads)
	}
}

// A cut would otherwise save the shot without its size.
func TestProxyDoesNotHideAnUnreadableOriginal(t *testing.T) {
	got, err := clipinfo.New(open).Describe(t.Context(), files.File{Ref: "offline.mp4", Proxies: files.Proxies{Proxy: "25-mono.mov"}})
	if err == nil || got.Frames != 50 {
		t.Errorf("got %d frames and %v, want the proxy's 50 and an error", got.Frames, err)
	}
}

type stalledFile struct {
	memoryFile
	resume chan struct{}
}

func (stalledFile) Streamed() {}

func (f stalledFile) ReadAt([]byte, int64) (int, error) {
	<-f.resume
	return 0, io.ErrUnexpectedEOF
}

func TestStalledBucketDoesNotDelayLocalFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := stalledFile{memoryFile{bytes.NewReader(make([]byte, 100)), io.NopCloser(nil)}, make(chan struct{})}
		defer close(stalled.resume)
		c := clipinfo.New(func(ctx context.Context, ref cluster.Ref) (blob.File, error) {
			if ref == "offloaded" {
				return stalled, nil
			}
			return open(ctx, ref)
		})
		for range 20 {
			go func() { _, _ = c.Describe(t.Context(), files.File{Ref: "offloaded"}) }() // It only occupies a slot.
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Describe(ctx, files.File{Ref: "16.mp4"}); err != nil {
			t.Error(err)
		}
	})
}
