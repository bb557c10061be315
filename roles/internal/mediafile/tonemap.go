package mediafile

import (
	"fmt"
	"strings"
)

// ToneMap returns the filters that convert HDR video to SDR RGB with BT.709 primaries, or "" for
// video that is not HDR. The arguments are ffprobe's color_transfer and color_primaries.
//
// It uses only filters that every ffmpeg has: the usual zscale is missing from some builds.
func ToneMap(transfer, primaries string) string {
	// Each expression decodes a signal to display light, where 1 is 1,000 nits (ITU-R BT.2100).
	var decode string
	switch transfer {
	case "arib-std-b67": // HLG
		decode = "st(0,val/maxval);pow(if(lte(ld(0),0.5),ld(0)*ld(0)/3,(exp((ld(0)-0.55991073)/0.17883277)+0.28466892)/12),1.2)"
	case "smpte2084": // PQ
		decode = "st(0,pow(val/maxval,1/78.84375));10*pow(max(ld(0)-0.8359375,0)/(18.8515625-18.6875*ld(0)),1/0.15930176)"
	default:
		return ""
	}
	// HDR reference white is 203 nits. Light up to half of that is unchanged; the rest is compressed.
	const encode = "st(0,val/maxval*1000/203);pow(if(lte(ld(0),0.5),ld(0),1-0.25/ld(0)),1/2.4)"
	filters := []string{"format=rgb48le", lookupTable(decode)}
	switch primaries {
	case "bt709":
	case "smpte432": // Display P3
		filters = append(filters, "colorchannelmixer=1.2249:-0.2249:0:0:-0.0421:1.0421:0:0:-0.0196:-0.0786:1.0982:0")
	default: // BT.2020
		filters = append(filters, "colorchannelmixer=1.6605:-0.5876:-0.0729:0:-0.1246:1.1329:-0.0083:0:-0.0182:-0.1006:1.1188:0")
	}
	// The HDR tags and mastering metadata no longer apply.
	filters = append(filters, lookupTable(encode), "setparams=color_primaries=bt709:color_trc=bt709", "sidedata=mode=delete")
	return strings.Join(filters, ",")
}

// lookupTable applies an expression, whose result runs from 0 to 1, to each RGB channel.
func lookupTable(expression string) string {
	return fmt.Sprintf("lutrgb=r='%[1]s':g='%[1]s':b='%[1]s'", "maxval*min(1,("+expression+"))")
}
