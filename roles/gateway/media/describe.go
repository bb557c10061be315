package media

import (
	"context"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Describe returns the description of a stored file, which is zero if it is not readable media.
func (m *Store) Describe(ctx context.Context, f files.File) (mediafile.Description, error) {
	return m.clips.Describe(ctx, f)
}

// info serves a file's description.
func (m *Store) info(c *web.Call, f files.File) {
	d, err := m.Describe(c.Life, f)
	if err != nil && d.Frames == 0 { // A proxy's timing is enough for the player.
		c.Fail(err)
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(d)
}
