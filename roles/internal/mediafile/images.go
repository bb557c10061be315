package mediafile

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"image"
	"image/jpeg"
	"io"
	"strings"
)

// PNGSignature starts every PNG file.
const PNGSignature = "\x89PNG\r\n\x1a\n"

// maxScanned bounds the bytes that are read from formats that can only be read in order: GIF and JPEG.
const maxScanned = 256 << 20

// addDelay adds a frame of an animation. Browsers show a frame of 10 ms or less for 100 ms.
func (t *timing) addDelay(seconds float64) { t.add(1, shownFor(seconds)) }

func shownFor(seconds float64) float64 {
	if seconds <= 0.010 {
		return 0.1
	}
	return seconds
}

// image completes the description of a still or animated image.
func (t *timing) image(d Description) Description {
	switch {
	case d.Width == 0 || d.Height == 0:
	case t.frames > 1:
		d.Kind, d.Orientation, d.Rotation = KindAnimation, 0, 0 // it is shown through its proxy
		t.observe(t.last)                                       // unlike a video's, it is deliberate
		t.describe(&d)
		d.PeakRate = fractionOf(1 / t.shortest)
	default:
		d.Kind = KindImage
	}
	return d
}

func readPNG(s *source) (d Description) {
	var t timing
	animated := false
	for chunk, err := range PNGChunks(s, s.size) {
		if err != nil || chunk.Type == "IEND" || chunk.Type == "IDAT" && !animated {
			break
		}
		switch chunk.Type {
		case "IHDR":
			p := s.body(chunk, 13)
			d.Width, d.Height, d.Bits, d.Alpha = int(p.number(0, 4)), int(p.number(4, 4)), int(p.number(8, 1)), p.number(9, 1)&4 != 0
		case "tRNS":
			d.Alpha = true
		case "pHYs": // pixels per unit, so a higher density is a narrower pixel
			p := s.body(chunk, 8)
			d.PixelAspect = pixelAspect(float64(p.number(4, 4)), float64(p.number(0, 4)))
		case "cICP":
			p := s.body(chunk, 4)
			d.Colour = newColour(uint64(p.number(0, 1)), uint64(p.number(1, 1)), 0, p.number(3, 1) == 1)
		case "iCCP":
			s.addProfile(&d, chunk, 0)
		case "eXIf":
			d.setOrientation(s.exifOrientation(chunk.Body, chunk.Size))
		case "acTL":
			animated = true
		case "fcTL":
			p := s.body(chunk, 24)
			t.addDelay(float64(p.number(20, 2)) / float64(cmp.Or(p.number(22, 2), 100)))
		}
	}
	return t.image(d)
}

func readWebP(s *source) (d Description) {
	var t timing
	for chunk, err := range RIFFChunks(s, s.size) {
		if err != nil {
			break
		}
		switch p := s.body(chunk, 16); {
		case chunk.Type == "ANMF":
			t.add(1, webpFrame(p).Seconds)
		case chunk.Type == "ICCP":
			s.addProfile(&d, chunk, 0)
		case d.Width > 0:
		case chunk.Type == "VP8X":
			d.Width, d.Height, d.Alpha = int(p.littleEndian(4, 3))+1, int(p.littleEndian(7, 3))+1, p.number(0, 1)&0x10 != 0
		case chunk.Type == "VP8L":
			packed := int(p.littleEndian(1, 4))
			d.Width, d.Height, d.Alpha = packed&0x3fff+1, packed>>14&0x3fff+1, packed>>28&1 != 0
		case chunk.Type == "VP8 ":
			d.Width, d.Height = int(p.littleEndian(6, 2))&0x3fff, int(p.littleEndian(8, 2))&0x3fff
		}
	}
	return t.image(d)
}

// WebPFrame is a part of the canvas that a frame of an animated WebP draws on.
type WebPFrame struct {
	Area    image.Rectangle
	Seconds float64
	Blend   bool // it is drawn over the canvas, instead of replacing that part
	Dispose bool // its area is cleared before the next frame
	Image   Part // its pixels, as the chunks of a still WebP
}

func webpFrame(p fields) WebPFrame {
	corner := image.Pt(2*int(p.littleEndian(0, 3)), 2*int(p.littleEndian(3, 3)))
	return WebPFrame{
		Area:    image.Rect(0, 0, int(p.littleEndian(6, 3))+1, int(p.littleEndian(9, 3))+1).Add(corner),
		Seconds: shownFor(float64(p.littleEndian(12, 3)) / 1000), Blend: p.number(15, 1)&2 == 0, Dispose: p.number(15, 1)&1 != 0,
	}
}

// WebPFrames returns the frames of an animated WebP, as far as the file is intact.
func WebPFrames(ctx context.Context, file io.ReaderAt, size int64) (frames []WebPFrame, err error) {
	const headerSize = 16
	s := &source{ctx: ctx, file: file, size: size}
	for chunk, err := range RIFFChunks(s, size) {
		if err == nil && chunk.Type == "ANMF" && chunk.Size > headerSize {
			f := webpFrame(s.body(chunk, headerSize))
			f.Image = Part{Body: chunk.Body + headerSize, Size: chunk.End - chunk.Body - headerSize}
			frames = append(frames, f)
		}
	}
	return frames, s.err
}

// readGIF reports alpha only if the first frame has it: later frames use it for unchanged pixels.
func readGIF(s *source) Description {
	const extension, graphicControl, frame = 0x21, 0xf9, 0x2c
	r := bufio.NewReaderSize(io.NewSectionReader(s, 0, s.size), 64<<10)
	// take and skip leave errors to s. At the end of the file, fields read as zero, which ends every loop.
	take := func(n int) fields {
		p, _ := r.Peek(n)
		_, _ = r.Discard(len(p))
		return p
	}
	skipPalette := func(flags int64) { take(flag(flags, 0x80) * 3 << (flags&7 + 1)) }
	skipBlocks := func() {
		for n := take(1).number(0, 1); n > 0; n = take(1).number(0, 1) {
			take(int(n))
		}
	}
	screen := take(13)
	d := Description{Width: int(screen.littleEndian(6, 2)), Height: int(screen.littleEndian(8, 2))}
	skipPalette(screen.number(10, 1))
	var t timing
	for delay := int64(0); s.require(s.size <= maxScanned); skipBlocks() {
		switch take(1).number(0, 1) {
		case extension:
			if take(1).number(0, 1) == graphicControl {
				p := take(5)
				delay, d.Alpha = p.littleEndian(2, 2), d.Alpha || t.frames == 0 && p.number(1, 1)&1 != 0
			}
		case frame:
			skipPalette(take(9).number(8, 1))
			take(1) // the LZW code size
			t.addDelay(float64(delay) / 100)
			delay = 0
		default:
			return t.image(d)
		}
	}
	return Description{}
}

func readJPEG(s *source) Description {
	config, err := jpeg.DecodeConfig(io.NewSectionReader(s, 0, min(s.size, maxScanned)))
	if err != nil {
		return Description{Kind: KindImage} // Go does not read every kind of JPEG
	}
	d := Description{Kind: KindImage, Width: config.Width, Height: config.Height}
	s.readJPEGMetadata(&d)
	return d
}

// maxTextBytes bounds the text chunks that are returned for one PNG.
const maxTextBytes = 16 << 20

// PNGText is a tEXt, zTXt or iTXt chunk, with its header and checksum.
type PNGText []byte

// Plain returns the keyword and text of a tEXt chunk, in which ComfyUI saves its prompt and workflow.
func (t PNGText) Plain() (keyword, text string, ok bool) {
	if len(t) < 12 || string(t[4:8]) != "tEXt" {
		return "", "", false
	}
	return strings.Cut(string(t[8:len(t)-4]), "\x00")
}

// PNGTexts returns a file's text chunks, as far as the file is intact. Other formats have none.
func PNGTexts(file io.ReaderAt, size int64) (texts []PNGText, err error) {
	s := &source{ctx: context.Background(), file: file, size: size}
	if !s.read(0, int64(len(PNGSignature))).matches(PNGSignature) {
		return nil, s.err
	}
	room := int64(maxTextBytes)
	for chunk, err := range PNGChunks(s, size) {
		if err != nil || chunk.Type == "IEND" {
			break
		}
		if n := chunk.End - chunk.Start; n <= room && (chunk.Type == "tEXt" || chunk.Type == "zTXt" || chunk.Type == "iTXt") {
			texts = append(texts, PNGText(s.read(chunk.Start, n)))
			room -= n
		}
	}
	if errors.Is(s.err, ErrUnreadable) {
		return texts, nil
	}
	return texts, s.err
}
