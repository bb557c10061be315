package mediatest

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"testing"
)

// Number returns the number of the widest upright frame in an image, which may be a screenshot of
// a whole page. It returns -1 if there is none.
func Number(img image.Image) int {
	band := findBand(img)
	if band.Dx() < bits {
		return -1
	}
	number := 0
	for bit := range bits {
		x := band.Min.X + band.Dx()*(2*bit+1)/(2*bits)
		upper, lower := int(rgba(img, x, band.Max.Y+band.Dy()/2).G), int(rgba(img, x, band.Max.Y+band.Dy()*3/2).G)
		if max(upper-lower, lower-upper) < 100 {
			return -1
		}
		number <<= 1
		if upper > lower {
			number++
		}
	}
	return number
}

// Colour returns the known colour as it appears in the frame that Number reads.
func Colour(img image.Image) color.RGBA {
	band := findBand(img)
	return rgba(img, band.Min.X+band.Dx()/4, band.Min.Y+band.Dy()*9/2)
}

// Distance returns the largest difference between two colours in red, green or blue.
func Distance(a, b color.RGBA) int {
	diff := func(x, y uint8) int { return int(max(x, y) - min(x, y)) }
	return max(diff(a.R, b.R), diff(a.G, b.G), diff(a.B, b.B))
}

// PNG decodes a screenshot or an extracted frame.
func PNG(t testing.TB, data []byte) image.Image {
	t.Helper()
	img, err := png.Decode(bytes.NewReader(data))
	if err != nil {
		t.Fatalf("not a PNG image: %v: %.200q", err, data)
	}
	return img
}

// Numbers returns the Number of each frame of a video file, in order.
func Numbers(t testing.TB, path string) (numbers []int) {
	t.Helper()
	const side = 160
	raw := FFmpeg(t, nil, "-i", path, "-map", "0:v:0", "-fps_mode", "passthrough", "-s", "160x160", "-pix_fmt", "rgba", "-f", "rawvideo", "-")
	for ; len(raw) >= side*side*4; raw = raw[side*side*4:] {
		numbers = append(numbers, Number(&image.RGBA{Pix: raw, Stride: side * 4, Rect: image.Rect(0, 0, side, side)}))
	}
	return numbers
}

// findBand returns the widest magenta rectangle.
func findBand(img image.Image) (band image.Rectangle) {
	bounds := img.Bounds()
	for y := bounds.Min.Y; y < bounds.Max.Y; y++ {
		start := bounds.Min.X
		for x := start; x < bounds.Max.X; x++ {
			if !isMagenta(img, x, y) {
				start = x + 1
			} else if x+1-start > band.Dx() {
				band = image.Rect(start, y, x+1, y+1)
			}
		}
	}
	x := band.Min.X + band.Dx()/4
	for isMagenta(img, x, band.Min.Y-1) {
		band.Min.Y--
	}
	for isMagenta(img, x, band.Max.Y) {
		band.Max.Y++
	}
	return band
}

func isMagenta(img image.Image, x, y int) bool {
	c := rgba(img, x, y)
	return c.R > 170 && c.G < 90 && c.B > 170
}

func rgba(img image.Image, x, y int) color.RGBA {
	if !image.Pt(x, y).In(img.Bounds()) {
		return color.RGBA{}
	}
	c, _ := color.NRGBAModel.Convert(img.At(x, y)).(color.NRGBA)
	return color.RGBA(c)
}
