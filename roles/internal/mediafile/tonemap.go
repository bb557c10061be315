package mediafile

import (
	"fmt"
	"math"
	"strconv"
)

// ffprobe's names for the HDR transfer functions.
const (
	transferHLG = "arib-std-b67"
	transferPQ  = "smpte2084"
)

// ToneMap converts HDR video to SDR RGB with BT.709 primaries. Its fields are ffprobe's color_transfer and
// color_primaries. It uses a lookup table, because the usual zscale is missing from some builds of ffmpeg.
type ToneMap struct{ Transfer, Primaries string }

// ToneMap returns the conversion for a container's tags.
func (c Colour) ToneMap() ToneMap {
	return ToneMap{map[int]string{16: transferPQ, 18: transferHLG}[c.Transfer], map[int]string{bt709: "bt709", 12: "smpte432"}[c.Primaries]}
}

// Needed reports whether the video is HDR.
func (m ToneMap) Needed() bool { return m.Transfer == transferHLG || m.Transfer == transferPQ }

// TableName is the file in ffmpeg's working directory that must hold Table.
func (m ToneMap) TableName() string {
	gamut, _ := m.gamut()
	return m.Transfer + "-" + gamut + ".cube"
}

// Filters returns ffmpeg's filters, or "" for video that is not HDR. They also remove the HDR tags and metadata.
func (m ToneMap) Filters() string {
	if !m.Needed() {
		return ""
	}
	const gamma = "'maxval*pow(val/maxval,1/2.4)'"
	return fmt.Sprintf("format=gbrp16le,lut3d=%s,lutrgb=r=%s:g=%[2]s:b=%[2]s,setparams=color_primaries=bt709:color_trc=bt709,sidedata=mode=delete", m.TableName(), gamma)
}

// Table returns a Cube LUT from the HDR signal to linear SDR light. Colours outside BT.709 keep their
// negative values, so that interpolation is accurate up to the edge of the gamut.
func (m ToneMap) Table() []byte {
	const size = 33
	var light [size]float64
	for i := range light {
		light[i] = m.nits(float64(i)/(size-1)) / 203 // HDR reference white
	}
	_, matrix := m.gamut()
	table := fmt.Appendln(nil, "LUT_3D_SIZE", size)
	for i := range size * size * size {
		var rgb [3]float64
		for c, row := range matrix {
			rgb[c] = row[0]*light[i%size] + row[1]*light[i/size%size] + row[2]*light[i/size/size]
		}
		// Light above half of white is compressed. One gain for all three channels keeps the hue.
		gain := 1.0
		if peak := max(rgb[0], rgb[1], rgb[2]); peak > 0.5 {
			gain = (1 - 0.25/peak) / peak
		}
		for _, value := range rgb {
			table = append(strconv.AppendFloat(table, value*gain, 'g', 5, 64), ' ')
		}
		table[len(table)-1] = '\n'
	}
	return table
}

// nits decodes a signal from 0 to 1 (ITU-R BT.2100). HLG is shown as on a display of 1,000 nits.
func (m ToneMap) nits(signal float64) float64 {
	switch {
	case m.Transfer == transferPQ:
		p := math.Pow(signal, 1/78.84375)
		return 10_000 * math.Pow(max(p-0.8359375, 0)/(18.8515625-18.6875*p), 1/0.15930176)
	case signal <= 0.5:
		return 1000 * math.Pow(signal*signal/3, 1.2)
	}
	return 1000 * math.Pow((math.Exp((signal-0.55991073)/0.17883277)+0.28466892)/12, 1.2)
}

func (m ToneMap) gamut() (name string, toBT709 [3][3]float64) {
	switch m.Primaries {
	case "bt709":
		return "bt709", [3][3]float64{{1, 0, 0}, {0, 1, 0}, {0, 0, 1}}
	case "smpte432":
		return "p3", [3][3]float64{{1.2249, -0.2249, 0}, {-0.0421, 1.0421, 0}, {-0.0196, -0.0786, 1.0982}}
	}
	return "bt2020", [3][3]float64{{1.6605, -0.5876, -0.0729}, {-0.1246, 1.1329, -0.0083}, {-0.0182, -0.1006, 1.1188}}
}
