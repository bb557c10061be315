package carry

import (
	"context"
	"path"

	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// comments returns a marker EDL beside each take that has comments, and one CSV file with all of them.
// An instructor who is viewing the workspace gets neither, because some comments are not meant for them.
func (k *Carrier) comments(ctx context.Context, c *web.Call, list []packed) (out []parcel.File) {
	if k.cfg.Markers == nil || c.ID.LooksAt() != "" {
		return nil
	}
	byTake := k.cfg.Markers(ctx, c.User)
	var all []shared.Markers
	newest := int64(0)
	for i := range list {
		t := &list[i]
		m, ok := byTake[t.ID]
		if !ok {
			continue
		}
		for _, comment := range m.Comments {
			newest = max(newest, comment.Created)
		}
		m.Clip = t.Clip
		out = append(out, written(t.Path+".markers.edl", newest, m.EDL()))
		m.Clip = path.Join(path.Dir(t.Path), t.Clip)
		all = append(all, m)
	}
	if all == nil {
		return nil
	}
	return append(out, written("Comments.csv", newest, shared.CSV(all...)))
}
