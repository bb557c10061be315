package mediafile

import "fmt"

// EXRFilter returns the ffmpeg filters that convert an OpenEXR image's linear light to sRGB. The
// decoder's own option for this, -apply_trc, was removed in ffmpeg 9.
func EXRFilter() string {
	const sRGB = "st(0,val/maxval);if(lte(ld(0),0.0031308),12.92*ld(0),1.055*pow(ld(0),1/2.4)-0.055)"
	return "format=gbrp16le|gbrap16le," + lookupTable(sRGB) + ",setparams=color_trc=iec61966-2-1"
}

// lookupTable applies an expression, whose result runs from 0 to 1, to each RGB channel.
func lookupTable(expression string) string {
	return fmt.Sprintf("lutrgb=r='%[1]s':g='%[1]s':b='%[1]s'", "maxval*min(1,("+expression+"))")
}
