package mediafile

// EXRFilter returns the ffmpeg filters that convert an OpenEXR image's linear light to sRGB. The
// decoder's own option for this, -apply_trc, was removed in ffmpeg 9.
func EXRFilter() string {
	const sRGB = "st(0,val/maxval);if(lte(ld(0),0.0031308),12.92*ld(0),1.055*pow(ld(0),1/2.4)-0.055)"
	return "format=gbrp16le|gbrap16le," + lookupTable(sRGB) + ",setparams=color_trc=iec61966-2-1"
}
