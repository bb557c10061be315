package mediafile_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// samples returns the paths of this package's files and of the gateway's clips.
func samples(t testing.TB) []string {
	t.Helper()
	own, _ := filepath.Glob("testdata/*.*") // the patterns are valid
	clips, _ := filepath.Glob("../../gateway/internal/media/clipinfo/testdata/*.*")
	if len(own) == 0 || len(clips) == 0 {
		t.Fatal("the sample files are missing")
	}
	return append(own, clips...)
}

func load(t testing.TB, path string) []byte {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func read(raw []byte) (mediafile.Description, error) {
	return mediafile.Describe(context.Background(), bytes.NewReader(raw), int64(len(raw)))
}

func box(name string, parts ...[]byte) []byte {
	body := bytes.Join(parts, nil)
	return slices.Concat(words(uint32(len(body)+8)), []byte(name), body)
}

func words(values ...uint32) (out []byte) {
	for _, v := range values {
		out = binary.BigEndian.AppendUint32(out, v)
	}
	return out
}

func movie(timescale uint32, table []byte) []byte {
	return box("moov", box("trak", box("mdia",
		box("mdhd", words(0, 0, 0, timescale, 0, 0)),
		box("hdlr", words(0, 0), []byte("vide"), make([]byte, 13)),
		box("minf", box("stbl", box("stts", table))))))
}

func TestRefusesWhatIsNoClip(t *testing.T) {
	nested := box("moov")
	for range 1000 {
		nested = box("moov", nested)
	}
	for name, raw := range map[string][]byte{
		"empty":              nil,
		"text":               []byte("this is not a video"),
		"no timescale":       movie(0, words(0, 1, 24, 1)),
		"no duration":        movie(24, words(0, 1, 24, 0)),
		"centuries":          movie(1, words(0, 1, 1<<31, 1<<31)),
		"deeply nested":      nested,
		"too many boxes":     append(bytes.Repeat(box("free"), 200_001), movie(24, words(0, 1, 24, 1))...),
		"too many elements":  append(load(t, "testdata/alpha.webm"), bytes.Repeat([]byte{0xec, 0x80}, 1_000_000)...),
		"too many chunks":    append([]byte("RIFF....WEBP"), bytes.Repeat([]byte("JUNK\x00\x00\x00\x00"), 1_000_000)...),
		"Matroska, no track": []byte("\x1a\x45\xdf\xa3\x80"),
	} {
		if info, err := read(raw); !errors.Is(err, mediafile.ErrUnreadable) {
			t.Errorf("%s: got %+v, %v", name, info, err)
		}
	}
}

func TestLengthIsTheSumOfAnyFrameDurations(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 1))
	for range 500 {
		table, frames, ticks := words(0, 1<<31), uint32(0), uint32(0) // the declared count is not trusted
		for run := range 2 + random.Uint32N(5) {
			count, each := 2+random.Uint32N(200), 20*(run+1)
			table = append(table, words(count, each)...)
			frames += count
			ticks += count * each
		}
		info, err := read(movie(600, table))
		if off := info.Seconds - float64(ticks)/600; err != nil || info.Frames != int64(frames) || !info.Variable || off*off > 1e-12 {
			t.Fatalf("%d frames in %d ticks: got %+v, %v", frames, ticks, info, err)
		}
	}
}

func TestConstantRatesAreExactFractions(t *testing.T) {
	random := rand.New(rand.NewPCG(54, 1))
	for range 2000 {
		timescale := 1000 + random.Uint32N(90_000)
		each := timescale/120 + random.Uint32N(timescale/2)
		info, err := read(movie(timescale, words(0, 1, 1000, each)))
		if err != nil || info.Rate.Num*int64(each) != info.Rate.Den*int64(timescale) {
			t.Fatalf("%d/%d fps: got %+v, %v", timescale, each, info.Rate, err)
		}
	}
}

func TestAnimationLastsAsLongAsItsFrames(t *testing.T) {
	random := rand.New(rand.NewPCG(54, 2))
	for range 300 {
		webp := []byte("RIFF....WEBPVP8X\x0a\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x01\x00\x00")
		chunk := func(kind string, body []byte) []byte {
			return slices.Concat(words(uint32(len(body))), []byte(kind), body, []byte("crc."))
		}
		png := slices.Concat([]byte(mediafile.PNGSignature), chunk("IHDR", words(2, 2, 0, 0)), chunk("acTL", words(0, 0)))
		gif := []byte("GIF89a\x02\x00\x02\x00\x00\x00\x00")
		frames, hundredths := 2+random.IntN(50), 0
		for range frames {
			delay := 2 + random.IntN(8)
			hundredths += delay
			webp = slices.Concat(webp, []byte("ANMF\x10\x00\x00\x00"), make([]byte, 12), []byte{byte(delay * 10), 0, 0, 0})
			png = append(png, chunk("fcTL", words(0, 2, 2, 0, 0, uint32(delay)<<16))...)
			gif = slices.Concat(gif, []byte{0x21, 0xf9, 4, 0, byte(delay), 0, 0, 0, 0x2c}, make([]byte, 9), []byte{2, 1, 0x2c, 0})
		}
		for _, raw := range [][]byte{webp, png, gif} {
			d, err := read(raw)
			if err != nil || d.Kind != mediafile.KindAnimation || d.Frames != int64(frames) || math.Abs(d.Seconds*100-float64(hundredths)) > 1e-6 {
				t.Fatalf("%d frames in %d hundredths: got %+v, %v", frames, hundredths, d, err)
			}
		}
	}
}

// TestDropFrameLabels counts labels one by one, as a timecode generator does.
func TestDropFrameLabels(t *testing.T) {
	for _, base := range []int64{30, 60} {
		code := mediafile.Timecode{Base: base, DropFrame: true}
		for label := range 21 * 60 * base {
			second, frame := label/base, label%base
			if second%60 == 0 && second%600 != 0 && frame < base/15 {
				continue
			}
			if s, f := code.Label(); s != second || f != frame {
				t.Fatalf("frame %d at %d fps is %s, want frame %d of second %d", code.Frame, base, code, frame, second)
			}
			code.Frame++
		}
	}
}

type failingReader struct{ err error }

func (r failingReader) ReadAt([]byte, int64) (int, error) { return 0, r.err }

func TestFailureToReadIsNotBlamedOnTheFile(t *testing.T) {
	if _, err := mediafile.Describe(t.Context(), failingReader{io.ErrClosedPipe}, 100); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v for a failed read", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := mediafile.Describe(ctx, bytes.NewReader(make([]byte, 100)), 100); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v after cancelling", err)
	}
}

func checkBounds(t *testing.T, raw []byte) {
	t.Helper()
	d, err := read(raw)
	if err != nil {
		if !errors.Is(err, mediafile.ErrUnreadable) || d != (mediafile.Description{}) {
			t.Fatalf("got %+v, %v for % x", d, err, raw)
		}
		return
	}
	moves := d.Kind == mediafile.KindVideo && d.Format != "avi" && d.Format != "mxf" && d.Format != "ts" || d.Kind == mediafile.KindAnimation
	timed := d.Frames > 0 && d.Seconds > 0 && d.Seconds <= 7*24*3600 && d.Rate.Float() > 0 && d.Rate.Float() <= 1000
	seconds, _ := d.Timecode.Label()
	sane := d.Width >= 0 && d.Height >= 0 && d.Audio.Channels >= 0 && d.Rotation >= 0 && d.Rotation < 360 && seconds >= 0 && seconds < 24*3600
	if _, err := json.Marshal(d); err != nil || moves != timed || !sane {
		t.Fatalf("got %+v, %v for % x", d, err, raw)
	}
}

// checkParts requires every iterator to advance, and to stay within the file.
func checkParts(t *testing.T, raw []byte) {
	t.Helper()
	file, size := bytes.NewReader(raw), int64(len(raw))
	for _, parts := range []iter.Seq2[mediafile.Part, error]{
		mediafile.Boxes(file, 0, size), mediafile.Elements(file, 0, size), mediafile.PNGChunks(file, size), mediafile.RIFFChunks(file, size),
	} {
		at := int64(0)
		for p, err := range parts {
			inside := p.Start >= at && p.Body > p.Start && p.Size >= 0 && p.Body+p.Size <= p.End && p.End <= size
			if err == nil && !inside || err != nil && !errors.Is(err, mediafile.ErrMalformed) {
				t.Fatalf("got %+v, %v for % x", p, err, raw)
			}
			at = p.End
		}
	}
	texts, err := mediafile.PNGTexts(file, size)
	if err != nil {
		t.Fatal(err)
	}
	for _, chunk := range texts {
		if _, text, _ := chunk.Plain(); !bytes.Contains(raw, []byte(text)) {
			t.Fatalf("%q is not in % x", text, raw)
		}
	}
}

func TestCorruptFilesGiveAnErrorOrSaneValues(t *testing.T) {
	for _, name := range samples(t) {
		random := rand.New(rand.NewPCG(25, 2))
		original := load(t, name)
		for range 300 {
			raw := slices.Clone(original)
			for range 1 + random.IntN(20) {
				raw[random.IntN(len(raw))] = []byte{0, 1, 0xff, byte(random.Uint32())}[random.IntN(4)]
			}
			checkBounds(t, raw)
			checkParts(t, raw)
			checkBounds(t, raw[:random.IntN(len(raw))])
		}
	}
}

func FuzzDescribe(f *testing.F) {
	for _, name := range samples(f) {
		f.Add(load(f, name))
	}
	f.Fuzz(checkBounds)
}

func FuzzParts(f *testing.F) {
	for _, name := range samples(f) {
		f.Add(load(f, name))
	}
	f.Add([]byte(mediafile.PNGSignature + "\x00\x00\x00\x0btEXtworkflow\x00{}sum."))
	f.Fuzz(checkParts)
}
