package picture_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/picture"
	"github.com/hhrutter/tiff"
)

func TestMain(m *testing.M) {
	picture.Main()
	os.Exit(m.Run())
}

func source(raw []byte) picture.Source {
	return picture.Source{Size: int64(len(raw)), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }}
}

// manyScans is a progressive JPEG whose scans cost some 75 bytes, and a pass over all
// pixels each: 7.6 kB of it held everybody's previews up.
func manyScans(n, width, height, colours int) []byte {
	segment := func(marker byte, body ...byte) []byte {
		return append(binary.BigEndian.AppendUint16([]byte{0xff, marker}, uint16(len(body)+2)), body...)
	}
	out := append([]byte{0xff, 0xd8}, segment(0xdb, append([]byte{0}, bytes.Repeat([]byte{1}, 64)...)...)...)
	frame := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16([]byte{8}, uint16(height)), uint16(width))
	frame = append(frame, byte(colours))
	for i := range colours {
		frame = append(frame, byte(i+1), 0x11, 0)
	}
	out = append(out, segment(0xc2, frame...)...)
	one := append([]byte{1}, make([]byte, 15)...)                                      // one code, 0
	out = append(out, segment(0xc4, append(append([]byte{0x10}, one...), 0xe0)...)...) // stands for 16384 blocks and more without anything
	out = append(out, segment(0xc4, append(append([]byte{0x00}, one...), 0)...)...)
	if colours == 3 { // a first pass over all three, of which the reader must remember everything
		out = append(out, segment(0xda, 3, 1, 0, 2, 0, 3, 0, 0, 0, 0)...)
		out = append(out, make([]byte, (3*((width+7)/8)*((height+7)/8)+7)/8)...)
	}
	bits := strings.Repeat("0"+"11111101111111", (width+7)/8*((height+7)/8)/(16384+0b11111101111111)+2)
	bits += strings.Repeat("1", (8-len(bits)%8)%8)
	scan := segment(0xda, 1, 1, 0, 1, 63, 0)
	for ; bits != ""; bits = bits[8:] {
		var b byte
		for _, bit := range bits[:8] {
			b = b<<1 | byte(bit-'0')
		}
		if scan = append(scan, b); b == 0xff {
			scan = append(scan, 0)
		}
	}
	return append(append(out, bytes.Repeat(scan, n)...), 0xff, 0xd9)
}

// wide is the beginning of a PNG that promises many pixels.
func wide(width, height uint32) []byte {
	var out bytes.Buffer
	_ = png.Encode(&out, image.NewGray(image.Rect(0, 0, 1, 1))) // a buffer takes everything
	raw := out.Bytes()
	binary.BigEndian.PutUint32(raw[16:], width)
	binary.BigEndian.PutUint32(raw[20:], height)
	binary.BigEndian.PutUint32(raw[29:], crc32.ChecksumIEEE(raw[12:29]))
	return raw
}

func attacks() map[string][]byte {
	return map[string][]byte{
		"a hundred passes over 64 million pixels in 8 kB": manyScans(100, 8000, 8000, 1),
		"a thousand passes":                     manyScans(1000, 64, 64, 1),
		"4 thousand million pixels in 70 bytes": wide(1<<16, 1<<16),
		"as many as there are numbers":          wide(1<<31-1, 1<<31-1),
	}
}

// TestFewBytesThatStandForMuch: what a few bytes can ask for is refused by what they
// say, without a process for more than a moment, and others are served.
func TestFewBytesThatStandForMuch(t *testing.T) {
	var r picture.Readers
	for name, raw := range attacks() {
		if err := picture.Check(bytes.NewReader(raw)); err == nil {
			t.Errorf("%s: the header passes", name)
		}
		if err := r.Preview(t.Context(), "eve", 90, io.Discard, source(raw)); err == nil || len(raw) > 100_000 {
			t.Errorf("%s: %d bytes, %v", name, len(raw), err)
		}
	}
	if err := picture.Check(bytes.NewReader(manyScans(12, 7000, 7000, 3))); err != nil {
		t.Errorf("a camera's picture with as many scans as programs write: %v", err)
	}
}

// TestReaderThatNeedsTooMuchIsEnded: a header can be honest, and the picture still
// take more memory than there is. The process that reads it ends, this one does not.
func TestReaderThatNeedsTooMuchIsEnded(t *testing.T) {
	race.SkipSlow(t)
	r := picture.Small(64 << 20)
	deep := manyScans(1, 3000, 3000, 3) // 12 bytes a pixel until its end
	if err := picture.Check(bytes.NewReader(deep)); err != nil {
		t.Fatalf("its header: %v", err)
	}
	if err := r.Preview(t.Context(), "eve", 90, io.Discard, source(deep)); !errors.Is(err, picture.ErrTooMuch) {
		t.Errorf("a picture of 144 MB where 64 are allowed: %v", err)
	}
	if err := new(picture.Readers).Preview(t.Context(), "eve", 90, io.Discard, source(deep)); err != nil {
		t.Errorf("the same with more memory: %v", err)
	}
	if err := r.Preview(t.Context(), "ann", 90, io.Discard, source(encoded(t, "png", dots()))); err != nil {
		t.Errorf("the next one: %v", err)
	}
}

func dots() *image.NRGBA {
	out := image.NewNRGBA(image.Rect(0, 0, 9, 5))
	for i := range out.Pix {
		out.Pix[i] = byte(i * 5)
	}
	return out
}

func encoded(t testing.TB, kind string, img image.Image) []byte {
	t.Helper()
	var out bytes.Buffer
	var err error
	switch kind {
	case "png":
		err = png.Encode(&out, img)
	case "gif":
		err = gif.Encode(&out, img, nil)
	case "jpeg":
		err = jpeg.Encode(&out, img, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TestWhatIsAskedFor compares with the picture as this process reads it.
func TestWhatIsAskedFor(t *testing.T) {
	var r picture.Readers
	src := dots()
	raw := encoded(t, "png", src)
	img, err := r.Pixels(t.Context(), "ann", source(raw))
	if err != nil || !bytes.Equal(img.Pix, src.Pix) || img.Rect != src.Rect {
		t.Fatalf("its pixels: %v", err)
	}
	for name, read := range map[string]func(io.Writer) error{
		"colours": func(w io.Writer) error { return r.Colours(t.Context(), "ann", w, source(raw)) },
		"alpha":   func(w io.Writer) error { return r.Alpha(t.Context(), "ann", w, source(raw)) },
		"masked":  func(w io.Writer) error { return r.Masked(t.Context(), "ann", w, source(raw), source(raw)) },
	} {
		var out bytes.Buffer
		if err := read(&out); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := png.Decode(&out)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for i := 0; i < len(src.Pix); i += 4 {
			x, y := i/4%9, i/4/9
			want := color.NRGBA{src.Pix[i], src.Pix[i+1], src.Pix[i+2], src.Pix[i+3]}
			switch name {
			case "colours":
				want.A = 255
			case "alpha":
				want.R, want.G, want.B = 0, 0, 0
			}
			if c := color.NRGBAModel.Convert(got.At(x, y)); c != want {
				t.Fatalf("%s: %v at %d,%d, want %v", name, c, x, y, want)
			}
		}
	}
	for _, kind := range []string{"gif", "jpeg"} {
		var out bytes.Buffer
		if err := r.Preview(t.Context(), "ann", 50, &out, source(encoded(t, kind, src))); err != nil {
			t.Errorf("preview of a %s: %v", kind, err)
		}
		if c, err := jpeg.DecodeConfig(&out); err != nil || c.Width != 9 {
			t.Errorf("preview of a %s: %+v, %v", kind, c, err)
		}
	}
	if err := r.Preview(t.Context(), "ann", 90, io.Discard, source([]byte("no picture"))); !errors.Is(err, picture.ErrUnreadable) {
		t.Errorf("no picture: %v", err)
	}
	if err := r.Masked(t.Context(), "ann", io.Discard, source(raw), source(encoded(t, "png", image.NewGray(image.Rect(0, 0, 3, 3))))); !errors.Is(err, picture.ErrSizes) {
		t.Errorf("a mask of another size: %v", err)
	}
}

// TestSmallPicturesKeepTheirShapeAndStandUpright: a photo that a camera took on its side,
// and one with holes, as they are looked at from afar.
func TestSmallPicturesKeepTheirShapeAndStandUpright(t *testing.T) {
	var r picture.Readers
	wide := image.NewNRGBA(image.Rect(0, 0, 400, 200))
	for x := range 200 { // its left half is red, the rest is a hole
		for y := range 200 {
			wide.SetNRGBA(x, y, color.NRGBA{255, 0, 0, 255})
		}
	}
	exif := []byte("\xff\xe1\x00\x22Exif\x00\x00II*\x00\x08\x00\x00\x00\x01\x00\x12\x01\x03\x00\x01\x00\x00\x00\x06\x00\x00\x00\x00\x00\x00\x00")
	onItsSide := encoded(t, "jpeg", wide)
	onItsSide = append(append(onItsSide[:2:2], exif...), onItsSide[2:]...)
	red := func(c color.Color) bool { r, g, _, _ := c.RGBA(); return r > 0xe000 && g < 0x2000 }
	white := func(c color.Color) bool { _, g, _, _ := c.RGBA(); return g > 0xe000 }
	for name, c := range map[string]struct {
		raw           []byte
		most          int
		width, height int
		first, last   func(color.Color) bool
	}{
		"smaller":        {encoded(t, "png", wide), 100, 100, 50, red, white},
		"small already":  {encoded(t, "png", wide), 640, 400, 200, red, white},
		"on its side":    {onItsSide, 100, 50, 100, red, func(c color.Color) bool { return !red(c) }},
		"hardly a shape": {encoded(t, "png", wide.SubImage(image.Rect(0, 0, 400, 1))), 10, 10, 1, red, white},
	} {
		var out bytes.Buffer
		if err := r.Small(t.Context(), "ann", c.most, &out, source(c.raw)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := jpeg.Decode(&out)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if size := got.Bounds().Size(); size != image.Pt(c.width, c.height) || !c.first(got.At(0, 0)) || !c.last(got.At(size.X-1, size.Y-1)) {
			t.Errorf("%s: %v, from %v to %v", name, size, got.At(0, 0), got.At(size.X-1, size.Y-1))
		}
	}
}

// TestPicturesForPrinters: a TIFF in CMYK opened in the mask editor as nothing. The colours are
// those that ComfyUI makes of it.
func TestPicturesForPrinters(t *testing.T) {
	inks := image.NewCMYK(image.Rect(0, 0, 5, 1))
	copy(inks.Pix, []byte{0, 0, 0, 0, 0, 255, 255, 0, 0, 0, 0, 255, 128, 0, 30, 64, 255, 90, 0, 10})
	want := []color.NRGBA{{255, 255, 255, 255}, {255, 0, 0, 255}, {0, 0, 0, 255}, {95, 191, 168, 255}, {0, 159, 245, 255}}
	for _, packed := range []tiff.CompressionType{tiff.Uncompressed, tiff.LZW, tiff.Deflate} {
		var raw, out bytes.Buffer
		if err := tiff.Encode(&raw, inks, &tiff.Options{Compression: packed}); err != nil {
			t.Fatal(err)
		}
		var r picture.Readers
		if err := r.Colours(t.Context(), "ann", &out, source(raw.Bytes())); err != nil {
			t.Fatalf("compression %v: %v", packed, err)
		}
		got, err := png.Decode(&out)
		if err != nil {
			t.Fatal(err)
		}
		for x, c := range want {
			if r, g, b, _ := got.At(x, 0).RGBA(); far(r, c.R) || far(g, c.G) || far(b, c.B) {
				t.Errorf("compression %v, inks %v: %v, want %v", packed, inks.CMYKAt(x, 0), got.At(x, 0), c)
			}
		}
	}
}

// far reports whether a value is another than wanted, beyond a rounding.
func far(got uint32, want uint8) bool { d := int(got>>8) - int(want); return d < -1 || d > 1 }

// TestShowable: what a page unpacks as it came is of few pixels, whatever it weighs.
func TestShowable(t *testing.T) {
	for name, c := range map[string]struct {
		raw  []byte
		want bool
	}{
		"a PNG": {encoded(t, "png", dots()), true}, "a JPEG": {encoded(t, "jpeg", dots()), true}, "a GIF, which may move": {encoded(t, "gif", dots()), false},
		"9 million pixels": {wide(3000, 3000), false}, "passes without end": {manyScans(1000, 64, 64, 1), false}, "a page": {[]byte("<svg onload=alert(1)>"), false}, "nothing": {nil, false},
	} {
		if got := picture.Showable(c.raw); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// TestOnePersonsPicturesWaitForThem: somebody who wants many read waits for their own.
func TestOnePersonsPicturesWaitForThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r picture.Readers
		hold := make(chan struct{})
		stuck := picture.Source{Size: 1, Open: func() (io.ReadCloser, error) { <-hold; return nil, io.ErrUnexpectedEOF }}
		ends := make(chan error)
		const wanted = 3 * picture.OfOne
		for range wanted {
			go func() { ends <- r.Preview(t.Context(), "eve", 90, io.Discard, stuck) }()
		}
		busy := 0
		for range wanted - picture.AtOnce { // the others have their turn
			if err := <-ends; errors.Is(err, picture.ErrBusy) {
				busy++
			}
		}
		if busy != wanted-picture.AtOnce {
			t.Errorf("%d of %d were told that there is no room", busy, wanted-picture.AtOnce)
		}
		close(hold)
		for range picture.AtOnce {
			if err := <-ends; !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Error(err)
			}
		}
	})
}

// FuzzCheck: what passes is read without a defect of ours, and nothing that claims
// more than the bounds passes.
func FuzzCheck(f *testing.F) {
	for _, raw := range attacks() {
		f.Add(raw)
	}
	f.Add(manyScans(3, 8, 8, 3))
	for _, kind := range []string{"png", "gif", "jpeg"} {
		f.Add(encoded(f, kind, dots()))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if picture.Check(bytes.NewReader(raw)) != nil {
			return
		}
		c, _, err := image.DecodeConfig(bytes.NewReader(raw))
		if err != nil || c.Width <= 0 || c.Height <= 0 || c.Width*c.Height > picture.MaxPixels {
			t.Fatalf("%dx%d passes, %v", c.Width, c.Height, err)
		}
		if c.Width*c.Height <= 1<<16 {
			_, _, _ = image.Decode(bytes.NewReader(raw)) // it must return
		}
	})
}

type brokenDownload struct{ io.Reader }

var errBrokenOff = errors.New("the bucket is unreachable")

func (brokenDownload) Close() error { return errBrokenOff }

// ErrUnreadable would be cached, and answered with 404.
func TestBrokenDownloadIsNotAnUnreadableImage(t *testing.T) {
	raw := encoded(t, "png", dots())
	from := picture.Source{Size: int64(len(raw)), Open: func() (io.ReadCloser, error) { return brokenDownload{bytes.NewReader(raw[:40])}, nil }}
	if err := new(picture.Readers).Small(t.Context(), "ann", 8, io.Discard, from); !errors.Is(err, errBrokenOff) {
		t.Errorf("the error is %v", err)
	}
}

func TestStalledDownloadsDoNotDelayLocalImages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r picture.Readers
		resume := make(chan struct{})
		defer close(resume)
		stalled := picture.Source{Size: 1, Streamed: true, Open: func() (io.ReadCloser, error) { <-resume; return nil, errBrokenOff }}
		for range picture.OfOne {
			go func() { _ = r.Preview(t.Context(), "ann", 90, io.Discard, stalled) }() // It only occupies a turn.
		}
		synctest.Wait()
		opened := errors.New("opened")
		local := picture.Source{Size: 1, Open: func() (io.ReadCloser, error) { return nil, opened }}
		if err := r.Preview(t.Context(), "ann", 90, io.Discard, local); !errors.Is(err, opened) {
			t.Errorf("the local image got %v", err)
		}
	})
}
