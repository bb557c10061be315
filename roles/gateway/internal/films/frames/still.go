package frames

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// convertedStill makes c read an upright sRGB copy of its image, about which ffprobe has nothing to add.
func (s *Service) convertedStill(user cluster.User, f files.File, c *clip) *clip {
	c.input.Converter = s.Media.Converter(user, f, c.IsHEIF())
	c.Description = mediafile.Description{Kind: mediafile.KindImage}
	return c
}
