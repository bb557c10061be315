package handouts

import (
	"bytes"
	"encoding/binary"
)

const pngSignature = "\x89PNG\r\n\x1a\n"

// inPicture is the workflow that a ComfyUI wrote into a PNG, nil if there is none. The
// beginning of the picture is enough: it stands before the pixels.
func inPicture(png []byte) []byte {
	rest, ok := bytes.CutPrefix(png, []byte(pngSignature))
	for ok && len(rest) >= 8 {
		size, kind := int64(binary.BigEndian.Uint32(rest)), string(rest[4:8])
		if rest = rest[8:]; size+4 > int64(len(rest)) { // and its sum
			return nil
		}
		if key, text, found := bytes.Cut(rest[:size], []byte{0}); found && kind == "tEXt" && string(key) == "workflow" {
			return text
		}
		rest = rest[size+4:]
	}
	return nil
}
