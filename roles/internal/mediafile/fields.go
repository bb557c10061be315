package mediafile

import "slices"

// Deinterlace is the ffmpeg filter that makes each interlaced frame show the moment of its first field.
const Deinterlace = "bwdif=mode=send_frame:deint=interlaced"

// IsInterlaced reports whether ffprobe's field_order is that of interlaced video.
func IsInterlaced(fieldOrder string) bool {
	return slices.Contains([]string{"tt", "bb", "tb", "bt"}, fieldOrder)
}
