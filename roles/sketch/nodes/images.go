package nodes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"os"

	"github.com/ahelme/comfyume/roles/picture"
)

// Images is a batch of pictures, as ComfyUI's IMAGE: n pictures of h rows of w
// pixels of red, green and blue from 0 to 1. Values never change once made; they
// are shared between nodes and with the cache.
type Images struct {
	N, H, W int
	pix     []float32
}

// Mask is ComfyUI's MASK: one value per pixel.
type Mask struct {
	N, H, W int
	pix     []float32
}

// newImages refuses more than limit pixels with the error that ComfyUI has for
// too little memory, before asking the system for it.
func newImages(n, h, w, limit int) (*Images, error) {
	if err := checkSize(n, h, w, limit); err != nil {
		return nil, err
	}
	return &Images{N: n, H: h, W: w, pix: make([]float32, n*h*w*3)}, nil
}

func checkSize(n, h, w, limit int) error {
	if n < 1 || h < 1 || w < 1 {
		return Raise("RuntimeError", "cannot create an image of %d x %d pixels", w, h)
	}
	if w > limit/h || w*h > limit/n {
		return outOfMemory(fmt.Sprintf("a batch of %d at %d x %d pixels exceeds Sketch's memory limit", n, w, h))
	}
	return nil
}

// at is the offset of a pixel's red value.
func (m *Images) at(n, y, x int) int { return ((n*m.H+y)*m.W + x) * 3 }

// bits8 makes a byte of a value as ComfyUI does, times 255 and cut off, but a
// whole number that float arithmetic has missed by a hair is that number: the
// negative of 100 is 155 here and can be 154 there.
func bits8(v float32) uint8 {
	const hair = 1.0 / 1024
	scaled := float32(v*255) + hair // the product is rounded first, so that no machine fuses it with the sum
	switch {
	case !(scaled > 0): // also NaN
		return 0
	case scaled >= 255:
		return 255
	}
	return uint8(scaled)
}

// picture is one of the batch with 8 bits a value.
func (m *Images) picture(n int) *image.NRGBA {
	out := image.NewNRGBA(image.Rect(0, 0, m.W, m.H))
	from := m.pix[m.at(n, 0, 0):]
	for i := range m.W * m.H {
		out.Pix[i*4] = bits8(from[i*3])
		out.Pix[i*4+1] = bits8(from[i*3+1])
		out.Pix[i*4+2] = bits8(from[i*3+2])
		out.Pix[i*4+3] = 255
	}
	return out
}

// encodePNG writes a picture with text chunks, in order.
func encodePNG(img image.Image, chunks []textChunk, level png.CompressionLevel) ([]byte, error) {
	var b bytes.Buffer
	e := png.Encoder{CompressionLevel: level}
	if err := e.Encode(&b, img); err != nil {
		return nil, fmt.Errorf("image encoding failed: %w", err)
	}
	return insertText(b.Bytes(), chunks)
}

// previewSize is the longest side of a preview, as in ComfyUI.
const previewSize = 512

// EncodePreview makes the JPEG that pages show while a node runs.
func (m *Images) EncodePreview() ([]byte, error) {
	small := &Images{N: 1, H: m.H, W: m.W, pix: m.pix[:m.H*m.W*3]}
	if longest := max(m.W, m.H); longest > previewSize {
		small = small.scale("bilinear", max(1, m.W*previewSize/longest), max(1, m.H*previewSize/longest))
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, small.picture(0), &jpeg.Options{Quality: 90}); err != nil {
		return nil, fmt.Errorf("preview encoding failed: %w", err)
	}
	return b.Bytes(), nil
}

// load reads a picture file. The mask is what is transparent; a picture without
// transparency has ComfyUI's 64 x 64 mask of nothing.
func load(ctx context.Context, readers *picture.Readers, path string, limit int) (*Images, *Mask, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, Raise("FileNotFoundError", "the image cannot be read")
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, nil, Raise("OSError", "the image cannot be read: %v", err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, nil, Raise("OSError", "the image cannot be read: %v", err)
	}
	img, err := readers.Pixels(ctx, "", picture.Source{Size: size, Open: func() (io.ReadCloser, error) { return file, nil }})
	switch {
	case ctx.Err() != nil:
		return nil, nil, ErrInterrupted
	case errors.Is(err, picture.ErrNoHEIF):
		return nil, nil, Raise("PIL.UnidentifiedImageError", "%v", err)
	case errors.Is(err, picture.ErrUnreadable):
		return nil, nil, Raise("PIL.UnidentifiedImageError", "the file is corrupt or is not in an image format that Sketch supports")
	case errors.Is(err, picture.ErrTooMuch):
		return nil, nil, outOfMemory("the image exceeds Sketch's time or memory limit")
	case err != nil:
		return nil, nil, Raise("OSError", "the image cannot be read: %v", err)
	}
	if err := checkSize(1, img.Rect.Dy(), img.Rect.Dx(), limit); err != nil {
		return nil, nil, err
	}
	out := &Images{N: 1, H: img.Rect.Dy(), W: img.Rect.Dx(), pix: make([]float32, img.Rect.Dx()*img.Rect.Dy()*3)}
	holes := &Mask{N: 1, H: 64, W: 64, pix: make([]float32, 64*64)}
	if !img.Opaque() {
		holes = &Mask{N: 1, H: out.H, W: out.W, pix: make([]float32, out.W*out.H)}
		for i := range holes.pix {
			holes.pix[i] = 1 - float32(img.Pix[4*i+3])/255
		}
	}
	for i := range out.W * out.H {
		for k := range 3 {
			out.pix[3*i+k] = float32(img.Pix[4*i+k]) / 255
		}
	}
	return out, holes, nil
}

// Error is a failure inside a node, as ComfyUI reports it.
type Error struct {
	Kind    string // the name of the Python exception that ComfyUI would have
	message string
}

func (e *Error) Error() string { return e.message }

// Raise makes an Error; kind is the name of the Python exception.
func Raise(kind, format string, args ...any) error {
	return &Error{Kind: kind, message: fmt.Sprintf(format, args...)}
}

// outOfMemory carries the name by which drivers know this failure.
func outOfMemory(why string) error {
	return &Error{Kind: "torch.OutOfMemoryError", message: "Out of memory: " + why + "\n\nThis error means you ran out of memory on your GPU. Use smaller images or a smaller batch."}
}

// ErrInterrupted ends a job on request.
var ErrInterrupted = errors.New("interrupted")
