package takes

import (
	"bytes"
	"maps"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sources"
)

// useSupersededSources makes a take's prompt and workflow load its own temporary files, where their names have been reused since.
func (d *Desk) useSupersededSources(u cluster.User, m *made) {
	if m.graph == nil {
		return
	}
	loaded := m.entry.Used.Inputs
	m.entry.Used.Inputs = maps.Clone(loaded)
	for _, n := range m.graph.Nodes {
		for _, in := range n.Inputs {
			name, _ := rawjson.Text(in.Raw)
			place, content := files.PlaceOfValue(name), cluster.Ref(loaded[name])
			if place.Area != files.Temp || content == "" {
				continue
			}
			kept := sources.SupersededAt(place, content).Path()
			if f, ok := d.cfg.Media.UserFile(u, kept); ok && f.Ref == content {
				_ = m.graph.SetText(n.ID, in.Name, kept) // It has that input.
				delete(m.entry.Used.Inputs, name)
				m.entry.Prompt.Prompt = m.graph.Bytes()
				m.entry.Prompt.ExtraData = bytes.ReplaceAll(m.entry.Prompt.ExtraData, in.Raw, rawjson.Encode(kept))
			}
		}
	}
}
