//go:build !nodynamic

package picture

import "image"

func decodeHEIC([]byte) (image.Image, error) { return nil, ErrUnreadable }
