package picture

import (
	"bytes"
	"image"
	"image/color"

	"github.com/kovidgoyal/imaging/prism/meta"
	"github.com/kovidgoyal/imaging/prism/meta/icc"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// toSRGB converts an image from its photo's colour space, and clips what sRGB can't show, as browsers do.
func toSRGB(img *image.NRGBA, p *mediafile.Photo) {
	pipeline := pipelineOf(p)
	if pipeline == nil {
		return
	}
	// A conversion is slow, and a photo has far fewer colours than pixels.
	converted := make([]color.NRGBA, 1<<24)
	for i := 0; i < len(img.Pix); i += 4 {
		rgb := img.Pix[i : i+3]
		c := &converted[int(rgb[0])<<16|int(rgb[1])<<8|int(rgb[2])]
		if c.A == 0 {
			r, g, b := pipeline.Transform(float64(rgb[0])/255, float64(rgb[1])/255, float64(rgb[2])/255)
			*c = color.NRGBA{R: level(r), G: level(g), B: level(b), A: 255}
		}
		rgb[0], rgb[1], rgb[2] = c.R, c.G, c.B
	}
}

func level(value float64) uint8 { return uint8(min(max(value, 0), 1)*255 + 0.5) }

// pipelineOf returns nil for sRGB, and for a colour space that is corrupt, unknown or not RGB.
func pipelineOf(p *mediafile.Photo) *icc.Pipeline {
	if p.Profile == nil {
		if p.Colour.Primaries <= int(meta.SRGB.ColorPrimaries) {
			return nil
		}
		tags := meta.SRGB // Browsers also use sRGB's curve for the SDR video curves.
		tags.ColorPrimaries = uint8(p.Colour.Primaries)
		return tags.PipelineToSRGB()
	}
	defer func() { _ = recover() }() // The library panics on some corrupt profiles.
	profile, err := icc.DecodeProfile(bytes.NewReader(p.Profile))
	if err != nil || profile.Header.DataColorSpace != icc.ColorSpaceRGB || profile.IsSRGB() {
		return nil
	}
	const compensateBlack, channels, clamp, mapGamut, optimise = false, 3, true, false, true
	pipeline, err := profile.CreateTransformerToSRGB(icc.PerceptualRenderingIntent, compensateBlack, channels, clamp, mapGamut, optimise)
	if err != nil {
		return nil
	}
	return pipeline
}

// withMatrix converts YCbCr by its colour tags, unless they are JPEG's, which Go assumes.
func withMatrix(img image.Image, tags mediafile.Colour) image.Image {
	from, ok := img.(*image.YCbCr)
	red, blue := 0.299, 0.114
	switch {
	case !ok || tags == mediafile.Colour{}:
		return img
	case tags.Matrix == 1: // BT.709
		red, blue = 0.2126, 0.0722
	case tags.Matrix == 9: // BT.2020
		red, blue = 0.2627, 0.0593
	case tags.FullRange:
		return img
	}
	black, lumaRange, chromaRange := 16.0, 219.0, 224.0
	if tags.FullRange {
		black, lumaRange, chromaRange = 0, 255, 255
	}
	to := image.NewRGBA(from.Rect)
	for y := range from.Rect.Dy() {
		for x := range from.Rect.Dx() {
			c := from.YCbCrAt(x, y)
			luma := (float64(c.Y) - black) / lumaRange
			r := luma + 2*(1-red)*(float64(c.Cr)-128)/chromaRange
			b := luma + 2*(1-blue)*(float64(c.Cb)-128)/chromaRange
			to.SetRGBA(x, y, color.RGBA{R: level(r), G: level((luma - red*r - blue*b) / (1 - red - blue)), B: level(b), A: 255})
		}
	}
	return to
}
