package frames

import (
	"context"
	"io"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// convertedStill makes c read an upright sRGB copy of its image, about which ffprobe has nothing to add.
func (s *Service) convertedStill(user cluster.User, f files.File, c *clip) *clip {
	c.input.Converter = s.Media.Converter(user, f, c.IsHEIF())
	c.Description = mediafile.Description{Kind: mediafile.KindImage}
	return c
}

// extractCached is extract, but reuses what was made of a converted photo.
func (s *Service) extractCached(ctx context.Context, user cluster.User, c *clip, frame int64, area *crop) ([]byte, error) {
	photo, ok := c.input.Converter.(*media.Converter)
	if !ok {
		return s.extract(ctx, user, c, frame, area)
	}
	return photo.Still(ctx, strings.Join(area.filters(), ","), func(out io.Writer) error {
		image, err := s.extract(ctx, user, c, frame, area)
		if err == nil {
			_, err = out.Write(image)
		}
		return err
	})
}
