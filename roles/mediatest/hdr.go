package mediatest

import (
	"fmt"
	"image/color"
	"testing"
)

// HDRSample is a bright BT.2020 colour, and the SDR colour that has its hue and saturation.
type HDRSample struct {
	Name, Transfer string
	Signal, Want   color.RGBA
}

// HDRSamples returns colours far above reference white, as phones record them. Want is the result of
// ffmpeg's zscale at 203 nits and tonemap=mobius:param=0.5:desat=0:peak=1000.
func HDRSamples() []HDRSample {
	rgb := func(r, g, b uint8) color.RGBA { return color.RGBA{R: r, G: g, B: b, A: 255} }
	return []HDRSample{
		{"HLG skin", "arib-std-b67", rgb(215, 196, 179), rgb(243, 176, 148)},
		{"HLG orange", "arib-std-b67", rgb(221, 187, 81), rgb(246, 141, 0)},
		{"PQ orange at 3,000 nits", "smpte2084", rgb(222, 200, 170), rgb(254, 149, 88)},
	}
}

// Clip returns two frames of the colour in 10 bits.
func (s HDRSample) Clip() Clip {
	const filter = "format=rgb24,lutrgb=%d:%d:%d,scale=out_color_matrix=bt2020,format=yuv420p10le,setparams=colorspace=bt2020nc:color_primaries=bt2020:color_trc=%s"
	return Clip{Frames: 2, Filter: fmt.Sprintf(filter, s.Signal.R, s.Signal.G, s.Signal.B, s.Transfer)}
}

// Check compares the middle of a video's first frame, or of an image, with Want.
func (s HDRSample) Check(t testing.TB, what string, file []byte) {
	t.Helper()
	p := FFmpeg(t, file, "-i", "-", "-frames:v", "1", "-vf", "scale=flags=accurate_rnd+full_chroma_int,format=rgb24,crop=1:1", "-f", "rawvideo", "-")
	if got := (color.RGBA{R: p[0], G: p[1], B: p[2]}); Distance(got, s.Want) > 6 {
		t.Errorf("%s is %v in the %s, want %v", s.Name, got, what, s.Want)
	}
}
