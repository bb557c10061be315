package carry

import (
	"path"

	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/shared"
)

// commentFiles returns a marker EDL beside each take that has comments, and one CSV file with all of them.
func commentFiles(list []packed, byTake map[string]shared.Markers) (out []parcel.File) {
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
