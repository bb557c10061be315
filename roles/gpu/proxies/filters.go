package proxies

// ToneMap returns the ffmpeg filters with which a proxy shows HDR video, or "" for video that is not
// HDR. The arguments are ffprobe's color_transfer and color_primaries.
func ToneMap(transfer, primaries string) string { return toneMap(transfer, primaries) }
