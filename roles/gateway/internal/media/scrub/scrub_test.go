package scrub

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	_ "image/gif"
	_ "image/jpeg"
	_ "image/png"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/iotest"

	_ "golang.org/x/image/webp"
)

// Every sample has this in its metadata. Those named image, animated and video, and the FLAC, MP3 and
// Opus audio, were saved by ComfyUI 0.29, and vhs by Video Helper Suite. Pillow and ffmpeg wrote the rest.
// phone.mov has a location tag, and the canary in the samples of a timed metadata track.
const canary = "CANARY"

type sample struct {
	path string
	raw  []byte
}

func samples(t testing.TB, pattern string) (out []sample) {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no samples: %v", err)
	}
	for _, path := range paths {
		raw, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(raw, []byte(canary)) {
			t.Fatalf("%s has no metadata: %v", path, err)
		}
		out = append(out, sample{path, raw})
	}
	return out
}

// clean returns nil for an unsupported file.
func clean(t *testing.T, raw []byte) []byte {
	t.Helper()
	plan, err := Analyse(bytes.NewReader(raw), int64(len(raw)))
	if errors.Is(err, ErrUnsupported) {
		return nil
	}
	if err != nil || plan.Size() > int64(len(raw)) {
		t.Fatalf("plan %+v for %d bytes: %v", plan, len(raw), err)
	}
	out, err := io.ReadAll(io.NewSectionReader(plan.Apply(bytes.NewReader(raw)), 0, plan.Size()))
	if err != nil || int64(len(out)) != plan.Size() {
		t.Fatalf("read %d of %d bytes: %v", len(out), plan.Size(), err)
	}
	return out
}

func TestMetadataIsRemovedAndPixelsStay(t *testing.T) {
	for _, s := range samples(t, "testdata/*.*") {
		out := clean(t, s.raw)
		switch {
		case out == nil || !Supports(s.path):
			t.Errorf("%s is not supported", s.path)
		case bytes.Contains(out, []byte(canary)) || bytes.Contains(out, []byte("class_type")):
			t.Errorf("%s still has its metadata", s.path)
		case !bytes.Equal(clean(t, out), out):
			t.Errorf("%s changes when it is cleaned again", s.path)
		}
		if before, _, err := image.Decode(bytes.NewReader(s.raw)); err == nil {
			if after, _, err := image.Decode(bytes.NewReader(out)); err != nil || !reflect.DeepEqual(before, after) {
				t.Errorf("%s has other pixels: %v", s.path, err)
			}
		}
	}
}

func TestPhotoKeepsOnlyItsOrientation(t *testing.T) {
	plain := clean(t, samples(t, "testdata/comment.jpg")[0].raw)
	const want = "\xff\xd8\xff\xe1\x00\x22Exif\x00\x00MM\x00\x2a\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00\x06\x00\x00\x00\x00\x00\x00"
	// The little-endian directory has a pointer to the location, then the orientation.
	const exif = "Exif\x00\x00II\x2a\x00\x08\x00\x00\x00\x02\x00" + "\x25\x88\x04\x00\x01\x00\x00\x00\x26\x00\x00\x00" + "\x12\x01\x03\x00\x01\x00\x00\x00\x06\x00\x00\x00" + "\x00\x00\x00\x00" + canary
	raw := slices.Concat([]byte{0xff, 0xd8, 0xff, 0xe1, 0, byte(2 + len(exif))}, []byte(exif), plain[2:])
	if out := clean(t, raw); string(out) != want+string(plain[2:]) || !bytes.Equal(clean(t, out), out) {
		t.Errorf("cleaned photo starts with %.60q", out)
	}
	for at := range 6 + len(exif) {
		for _, b := range []byte{0, 0x22, 0x2b, 0xff} {
			corrupt := slices.Clone(raw)
			corrupt[at] = b
			clean(t, corrupt)
		}
	}
}

func TestFFmpegDecodesTheSameFrames(t *testing.T) {
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed")
	}
	var originals, cleaned, streams []string
	dir := t.TempDir()
	// ffmpeg cannot decode an animated WebP.
	all := slices.DeleteFunc(samples(t, "testdata/*.*"), func(s sample) bool { return s.path == "testdata/animated.webp" })
	for i, s := range all {
		path := filepath.Join(dir, filepath.Base(s.path))
		if err := os.WriteFile(path, clean(t, s.raw), 0o600); err != nil {
			t.Fatal(err)
		}
		originals = append(originals, "-err_detect", "crccheck", "-i", s.path)
		cleaned = append(cleaned, "-err_detect", "crccheck", "-i", path)
		streams = append(streams, "-map", fmt.Sprint(i, ":v?"), "-map", fmt.Sprint(i, ":a?"))
	}
	hashes := func(inputs []string) string {
		out, err := exec.CommandContext(t.Context(), "ffmpeg", slices.Concat([]string{"-v", "error"}, inputs, streams, []string{"-f", "streamhash", "-"})...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	if before, after := hashes(originals), hashes(cleaned); before != after {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

func TestTextTracksAndUnknownFormatsAreRefused(t *testing.T) {
	for _, s := range samples(t, "testdata/unsupported/*") {
		if clean(t, s.raw) != nil {
			t.Errorf("%s is accepted", s.path)
		}
	}
}

func TestEveryRangeMatchesTheWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(33, 1))
	for _, s := range samples(t, "testdata/*.*") {
		whole := clean(t, s.raw)
		plan, err := Analyse(bytes.NewReader(s.raw), int64(len(s.raw)))
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			at := random.IntN(len(whole) + 2)
			got, want := bytes.Repeat([]byte{1}, 1+random.IntN(300)), whole[min(at, len(whole)):]
			n, err := plan.Apply(bytes.NewReader(s.raw)).ReadAt(got, int64(at))
			if !bytes.Equal(got[:n], want[:min(len(got), len(want))]) || (n < len(got)) != errors.Is(err, io.EOF) {
				t.Fatalf("%s: %d bytes at %d: got %d, %v", s.path, len(got), at, n, err)
			}
		}
	}
}

// A corrupt file is refused, or has a readable result that is no longer than the original. Cutting a
// file short or appending to it never brings its metadata through.
func TestCorruptFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(33, 2))
	for _, s := range samples(t, "testdata/*.*") {
		for range min(300, 1_000_000/len(s.raw)) {
			if bytes.Contains(clean(t, s.raw[:random.IntN(len(s.raw))]), []byte(canary)) {
				t.Fatalf("%s shows its metadata when it is cut short", s.path)
			}
			raw := slices.Clone(s.raw)
			for range 1 + random.IntN(4) {
				at := random.IntN(1 + random.IntN(len(raw))) // headers are mostly at the front
				copy(raw[at:], [][]byte{{0}, {0xff}, {byte(random.Uint32())}, {0, 0, 0, 1}, {0, 0, 0, 0}, bytes.Repeat([]byte{0xff}, 8), {1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}}[random.IntN(7)])
			}
			clean(t, raw)
		}
		// FLAC and EXR do not say where their last block ends.
		if ext := filepath.Ext(s.path); ext != ".flac" && ext != ".exr" && bytes.Contains(clean(t, append(slices.Clone(s.raw), `{"prompt":"`+canary+`"}`...)), []byte(canary)) {
			t.Errorf("%s shows what was appended to it", s.path)
		}
	}
}

func TestPlanIsBounded(t *testing.T) {
	raw := append([]byte("\x00\x00\x00\x08ftyp"), bytes.Repeat([]byte("\x00\x00\x00\x09udtax"), maxPieces)...)
	p := &parser{file: bytes.NewReader(raw), size: int64(len(raw))}
	if p.mp4(); p.ok() || len(p.plan.pieces) > maxPieces {
		t.Errorf("%d pieces, %v", len(p.plan.pieces), p.err)
	}
}

type failing struct{}

func (failing) ReadAt([]byte, int64) (int, error) { return 0, iotest.ErrTimeout }

// ErrUnsupported is cached, and lets a file be served with its metadata if the workflow is shared.
func TestReadErrorIsNotUnsupported(t *testing.T) {
	if _, err := Analyse(failing{}, 100); !errors.Is(err, iotest.ErrTimeout) {
		t.Error(err)
	}
}
