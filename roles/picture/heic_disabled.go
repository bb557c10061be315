//go:build !nodynamic

package picture

import "image"

// ReadsHEIF reports whether this build decodes HEIC and AVIF images.
const ReadsHEIF = false

func decodeHEIC([]byte) (image.Image, error) { return nil, ErrNoHEIF }
