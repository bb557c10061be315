package doctor

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/picture"
)

const faultNoPhotoDecoders fault = "no-photo-decoders"

// photoDecoders finds a gateway that a plain go install built, without the tag for HEIC and AVIF.
func (p *patient) photoDecoders(context.Context) []sign {
	if picture.ReadsHEIF || !p.Has(cluster.Gateway) {
		return nil
	}
	return ill(faultNoPhotoDecoders, "this binary was built without -tags nodynamic, so it can't read HEIC or AVIF photos")
}
