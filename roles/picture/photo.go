package picture

import (
	"bytes"
	"fmt"
	"image"

	"golang.org/x/image/draw"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// ErrNoHEIF is the ErrUnreadable of a HEIC or AVIF image in a build that has no decoder for them.
var ErrNoHEIF = fmt.Errorf("%w: reading HEIC and AVIF needs a build with -tags nodynamic", ErrUnreadable)

// photo is a decoded image with its metadata. Orientation is 0 if the decoder has already applied it.
type photo struct {
	mediafile.Photo
	pixels image.Image
}

// decode checks an image's limits, and decodes it.
func decode(file []byte) (p photo, err error) {
	p.Photo = mediafile.ReadPhoto(file)
	if p.IsHEIF() && !ReadsHEIF {
		return p, ErrNoHEIF
	}
	if p.Format == "heif" { // Check would give the decoder too little of the header of a phone's photo.
		if p.Width*p.Height > mediafile.MaxHEICPixels {
			return p, ErrTooMuch
		}
		p.pixels, err = decodeHEIC(file)
		p.pixels, p.Orientation = withMatrix(p.pixels, p.Colour), 0
	} else {
		if err := Check(bytes.NewReader(file)); err != nil {
			return p, err
		}
		p.pixels, _, err = image.Decode(bytes.NewReader(file))
	}
	if err != nil {
		return p, ErrUnreadable
	}
	return p, nil
}

// display returns the image as a browser shows it, upright and in sRGB, with no side longer than side.
func (p *photo) display(side int) *image.NRGBA {
	img := p.pixels
	// Halving needs little memory, whereas the better filter takes 32 bytes for each pixel of its result.
	for size := fit(img.Bounds().Size(), side); size != img.Bounds().Size(); {
		step := img.Bounds().Size().Div(2)
		scaled := image.NewRGBA(image.Rect(0, 0, max(size.X, step.X), max(size.Y, step.Y)))
		draw.ApproxBiLinear.Scale(scaled, scaled.Rect, img, img.Bounds(), draw.Src, nil)
		img = scaled
	}
	pixels := plain(img)
	toSRGB(pixels, &p.Photo)
	return orient(pixels, p.Orientation)
}
