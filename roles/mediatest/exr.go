package mediatest

import (
	"bytes"
	"encoding/binary"
	"image/color"
	"math"
	"testing"
)

// EXR returns a 16 by 16 OpenEXR image whose linear light is this colour in sRGB. depth is "half" or "float".
func EXR(t testing.TB, c color.RGBA, depth string) []byte {
	t.Helper()
	var planes []byte
	for _, value := range []uint8{c.G, c.B, c.R} {
		light := float64(value) / 255 / 12.92
		if value > 10 {
			light = math.Pow((float64(value)/255+0.055)/1.055, 2.4)
		}
		planes = append(planes, bytes.Repeat(binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(light))), 16*16)...)
	}
	return FFmpeg(t, planes, "-f", "rawvideo", "-pix_fmt", "gbrpf32le", "-s", "16x16", "-i", "-", "-c:v", "exr", "-format", depth, "-f", "image2pipe", "-")
}
