package faststart_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ahelme/comfyume/roles/gateway/internal/media/faststart"
)

func box(kind string, content ...[]byte) []byte {
	body := slices.Concat(content...)
	return slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(8+len(body))), []byte(kind), body)
}

func largeBox(kind string, body []byte) []byte {
	return slices.Concat([]byte("\x00\x00\x00\x01"+kind), binary.BigEndian.AppendUint64(nil, uint64(16+len(body))), body)
}

// track has an offset table of the kind stco or co64.
func track(kind string, offsets ...int) []byte {
	table := binary.BigEndian.AppendUint64(nil, uint64(len(offsets)))
	for _, o := range offsets {
		if kind == "stco" {
			table = binary.BigEndian.AppendUint32(table, uint32(o))
		} else {
			table = binary.BigEndian.AppendUint64(table, uint64(o))
		}
	}
	return box("trak", box("mdia", box("minf", box("stbl", box(kind, table)))))
}

// randomVideo returns the same video with its index behind and ahead of the first media data.
func randomVideo(r *rand.Rand) (last, first []byte) {
	head := box("ftyp", make([]byte, r.IntN(20)))
	samples := make([]byte, 1+r.IntN(300))
	for i := range samples {
		samples[i] = byte(r.Uint32())
	}
	media, tail := box("mdat", samples), box("mdat", []byte("more"))
	if r.IntN(2) == 0 {
		media = largeBox("mdat", samples)
	}
	chunks := r.Perm(len(samples))[:r.IntN(min(len(samples), 20))]
	index := func(samplesAt, tailAt int) []byte {
		offsets := []int{tailAt}
		for _, c := range chunks {
			offsets = append(offsets, samplesAt+c)
		}
		return box("moov", track("stco", offsets...), track("co64", offsets...), box("udta", []byte("workflow")))
	}
	length, samplesAt := len(index(0, 0)), len(head)+len(media)-len(samples)
	tailAt := len(head) + len(media) + length + 8
	return slices.Concat(head, media, index(samplesAt, tailAt), tail), slices.Concat(head, index(samplesAt+length, tailAt), media, tail)
}

func open(file []byte) (*io.SectionReader, bool) {
	view, ok := faststart.Open(bytes.NewReader(file), int64(len(file)))
	return io.NewSectionReader(view, 0, int64(len(file))), ok
}

func TestEveryRangeReadsAsIfTheIndexCameFirst(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		last, first := randomVideo(r)
		view, ok := open(last)
		if !ok {
			t.Fatalf("video %d was refused", i)
		}
		if err := iotest.TestReader(view, first); err != nil {
			t.Fatalf("video %d: %v", i, err)
		}
		if _, ok := open(first); ok {
			t.Fatalf("video %d has a view although its index comes first", i)
		}
	}
}

// The files are H.264 with AAC, written by ffmpeg without and with -movflags +faststart.
func TestViewEqualsFFmpegsFaststartFile(t *testing.T) {
	read := func(name string) []byte {
		content, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	view, ok := open(read("index-last.mp4"))
	if !ok {
		t.Fatal("the video was refused")
	}
	// ffmpeg also moves the index ahead of an empty box that precedes the media data.
	free, want := box("free"), read("index-first.mp4")
	want = bytes.Replace(want, free, nil, 1)
	want = slices.Insert(want, bytes.Index(want, []byte("moov"))-4, free...)
	if got, err := io.ReadAll(view); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the view differs from ffmpeg's file (error: %v)", err)
	}
}

func TestFilesThatCannotBeRearrangedHaveNoView(t *testing.T) {
	media, index := box("mdat", []byte("samples")), box("moov", track("stco", 8))
	for name, file := range map[string][]byte{
		"empty":             nil,
		"not MP4":           []byte("\x1a\x45\xdf\xa3 Matroska"),
		"no index":          media,
		"no tracks":         slices.Concat(media, box("moov")),
		"truncated":         slices.Concat(media, index[:len(index)-1]),
		"two indexes":       slices.Concat(media, index, index),
		"fragmented":        slices.Concat(media, index, box("moof")),
		"encrypted":         slices.Concat(media, box("moov", track("stco", 8), box("trak", box("saio")))),
		"overlong table":    slices.Concat(media, box("moov", box("stco", []byte("\x00\x00\x00\x00\x00\x00\x00\x02abcd")))),
		"too many boxes":    slices.Concat(media, bytes.Repeat(box("free"), 2000), index),
		"overflowing size":  slices.Concat(media, []byte("\x00\x00\x00\x01moov"+strings.Repeat("\xff", 8))),
		"box of no length":  slices.Concat(media, index, []byte("\x00\x00\x00\x00free")),
		"incomplete header": slices.Concat(media, index, []byte("\x00\x00\x00\x04")),
	} {
		if _, ok := open(file); ok {
			t.Errorf("%s: got a view", name)
		}
	}
}

func TestCorruptFilesAreRefusedOrReadInFull(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for i := range 3000 {
		file, _ := randomVideo(r)
		for range 1 + r.IntN(4) {
			file[r.IntN(len(file))] = byte(r.Uint32() >> r.IntN(32))
		}
		if view, ok := open(file); ok {
			if got, err := io.ReadAll(view); err != nil || len(got) != len(file) {
				t.Fatalf("file %d: read %d of %d bytes: %v", i, len(got), len(file), err)
			}
		}
	}
}
