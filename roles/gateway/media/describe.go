package media

import (
	"context"
	"errors"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Describe returns the description of a stored file, which is zero if it is not readable media.
func (m *Store) Describe(ctx context.Context, f files.File) (mediafile.Description, error) {
	d, err := m.clips.Describe(ctx, f)
	if err != nil {
		return d, err
	}
	return m.prober.Complete(ctx, f, d)
}

// Prober returns the source of ffprobe's reports, whose cache Describe shares.
func (m *Store) Prober() *clipinfo.Prober { return m.prober }

// info serves a file's description.
func (m *Store) info(c *web.Call, f files.File) {
	d, err := m.Describe(c.Life, f)
	if err != nil && d.Frames == 0 && !errors.Is(err, ffmpeg.ErrUnavailable) { // A proxy's timing is enough for the player.
		c.Fail(err)
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(d)
}
