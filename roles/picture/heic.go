//go:build nodynamic

package picture

import (
	"bytes"
	"image"

	"github.com/gen2brain/heic"
)

// ReadsHEIF reports whether this build decodes HEIC and AVIF images.
const ReadsHEIF = true

// decodeHEIC returns an upright image. Like the AVIF decoder, it needs the build tag to stay static.
func decodeHEIC(file []byte) (image.Image, error) {
	img, err := heic.Decode(bytes.NewReader(file))
	switch img := img.(type) {
	case *image.YCbCr:
		repairStart(img.Y, img.YStride)
	case *image.Gray:
		repairStart(img.Pix, img.Stride)
	case *image.NRGBA:
		repairStart(img.Pix, img.Stride)
	case *image.RGBA:
		repairStart(img.Pix, img.Stride)
	}
	return img, err
}

// repairStart copies the start of the second row to the first. The library frees its buffer before
// returning it, and its allocator overwrites the first bytes.
func repairStart(pixels []byte, stride int) {
	const overwritten = 24
	if stride >= overwritten && len(pixels) >= 2*stride {
		copy(pixels[:overwritten], pixels[stride:])
	}
}
