package picture

import (
	"bufio"
	"bytes"
	"errors"
	"image"
	_ "image/gif" // the kinds that are read
	_ "image/jpeg"
	_ "image/png"
	"io"
	"net/http"

	_ "github.com/hhrutter/tiff" // printers' too, in CMYK
	_ "golang.org/x/image/bmp"
	_ "golang.org/x/image/webp"
)

// Check looks at what a picture promises, before anything of it is unpacked: a few
// bytes can stand for billions of pixels, or for thousands of passes over them.
func Check(r io.ReadSeeker) error {
	c, kind, err := image.DecodeConfig(r)
	if err != nil || c.Width <= 0 || c.Height <= 0 {
		return ErrUnreadable
	}
	if c.Width > MaxPixels/c.Height {
		return ErrTooMuch
	}
	if kind != "jpeg" {
		return nil
	}
	if _, err := r.Seek(0, io.SeekStart); err != nil {
		return ErrUnreadable
	}
	if n := scans(r); n > MaxScans || n > MaxPassed/(c.Width*c.Height) {
		return ErrTooMuch
	}
	return nil
}

// maxShown is how many pixels a picture may have that a page unpacks as it came.
const maxShown = 4 << 20

// Showable reports whether a page may get a picture as it came: every browser reads its
// kind, and it asks for no more work than its size says.
func Showable(raw []byte) bool {
	switch http.DetectContentType(raw) {
	case "image/jpeg", "image/png", "image/webp":
	default:
		return false // for some kinds it takes much to read their size, and this is no reader
	}
	c, _, err := image.DecodeConfig(bytes.NewReader(raw))
	if err != nil {
		return false
	}
	return Check(bytes.NewReader(raw)) == nil && c.Width <= maxShown/c.Height
}

// The markers of a JPEG that count here.
const (
	startOfScan = 0xda
	endOfImage  = 0xd9
)

// scans counts how often a JPEG passes over its pixels, no further than one too many.
func scans(r io.Reader) (n int) {
	b := bufio.NewReader(r)
	for n <= MaxScans {
		if _, err := b.ReadSlice(0xff); err != nil {
			if errors.Is(err, bufio.ErrBufferFull) {
				continue
			}
			return n
		}
		marker, err := b.ReadByte()
		for err == nil && marker == 0xff { // it may be filled up
			marker, err = b.ReadByte()
		}
		switch {
		case err != nil || marker == endOfImage:
			return n
		case marker <= 0x01 || marker >= 0xd0 && marker <= 0xd8: // of the pixels, or without a length
			continue
		case marker == startOfScan:
			n++
		}
		var size [2]byte
		if _, err := io.ReadFull(b, size[:]); err != nil {
			return n
		}
		if _, err := b.Discard(max(0, int(size[0])<<8+int(size[1])-2)); err != nil {
			return n
		}
	}
	return n
}
