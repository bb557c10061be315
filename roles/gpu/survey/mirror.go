package survey

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Bounds of what is mirrored of one ComfyUI for pages: it travels and is kept
// with its description.
const (
	maxSubgraphs = 600
	maxWebFile   = 4 << 20  // bytes of one file
	maxWebAll    = 16 << 20 // and of all
	maxMetadata  = 64 << 10
	maxPreview   = 256 << 10
	maxModelAll  = 8 << 20 // bytes of all models' metadata, and of all previews
	maxAsked     = 2000    // models that are asked about
)

// Mirror is what pages may ask of models and custom nodes, kept between two
// looks: it is asked for one by one, and changes only with its names, or when
// ComfyUI starts again with custom nodes that were updated.
type Mirror struct {
	metadata map[string]json.RawMessage   // by folder/name; nil for none
	previews map[string]inventory.WebFile // an empty one for none
	kinds    map[string]kinds             // by folder of models
	web      map[string]inventory.WebFile
	scripts  []string // from which web was made
	from     any      // the connection over which it was read
}

// NewMirror has found nothing yet.
func NewMirror() *Mirror {
	return &Mirror{metadata: map[string]json.RawMessage{}, previews: map[string]inventory.WebFile{}, kinds: map[string]kinds{}}
}

// mirror adds to a description what pages load later: the web files of custom
// nodes, what models say of themselves, subgraphs. A server that lacks a route
// gives nothing; a.err is set when the connection breaks.
func (m *Mirror) mirror(a *asker, c *inventory.Capabilities, over any) {
	if m.from != over || !slices.Equal(m.scripts, c.Extensions) {
		m.web = a.webFiles(c.Extensions)
		if a.err == nil { // else it is a part of them
			m.from, m.scripts = over, slices.Clone(c.Extensions)
		}
	}
	c.Web = m.web
	c.Subgraphs = a.subgraphs(c.GlobalSubgraphs)
	a.models(m, c)
	a.kinds(m, c)
}

// file fetches one file; ok is false for one that is not there or too large.
func (a *asker) file(path string, limit int64) (f inventory.WebFile, ok bool) {
	if a.err != nil {
		return f, false
	}
	body, kind, err := a.client.File(a.ctx, path, limit)
	var status *client.StatusError
	switch {
	case err == nil:
		return inventory.WebFile{Type: kind, Body: body}, true
	case errors.As(err, &status), errors.Is(err, rawjson.ErrTooLarge):
	case a.ctx.Err() != nil:
		a.err = context.Cause(a.ctx)
	default:
		a.err = err
	}
	return f, false
}

// subgraphs fetches the data of each blueprint that is listed.
func (a *asker) subgraphs(listed json.RawMessage) map[string]json.RawMessage {
	all, err := rawjson.ParseObject(listed)
	if err != nil {
		return nil
	}
	out, total := map[string]json.RawMessage{}, 0
	for _, f := range all[:min(len(all), maxSubgraphs)] {
		raw := a.raw("/global_subgraphs/" + url.PathEscape(f.Key))
		if len(raw) == 0 || raw[0] != '{' || total+len(raw) > maxWebAll {
			continue
		}
		total += len(raw)
		out[f.Key] = raw
	}
	return out
}

// models asks what models say of themselves and for their pictures.
func (a *asker) models(m *Mirror, c *inventory.Capabilities) {
	c.Metadata, c.Previews = map[string]json.RawMessage{}, map[string]inventory.WebFile{}
	asked, text, pictures := 0, 0, 0
	for folder, raw := range c.ExperimentModels {
		var list []struct {
			Name  string `json:"name"`
			Index int    `json:"pathIndex"`
			Size  *int64 `json:"size"`
		}
		if json.Unmarshal(raw, &list) != nil {
			continue
		}
		for _, one := range list {
			if one.Size != nil && *one.Size == 0 {
				continue // a marker or placeholder, for which ComfyUI would log a traceback
			}
			key := folder + "/" + workflow.SlashedName(one.Name)
			_, known := m.metadata[key]
			if asked++; asked > maxAsked || a.err != nil && !known {
				continue
			}
			if !known {
				m.ask(a, key, folder, one.Name, one.Index)
			}
			if raw := m.metadata[key]; raw != nil && text+len(raw) <= maxModelAll {
				text += len(raw)
				c.Metadata[key] = raw
			}
			if f := m.previews[key]; len(f.Body) > 0 && pictures+len(f.Body) <= maxModelAll {
				pictures += len(f.Body)
				c.Previews[key] = f
			}
		}
	}
}

func (m *Mirror) ask(a *asker, key, folder, name string, index int) {
	var metadata json.RawMessage
	if strings.HasSuffix(name, ".safetensors") {
		metadata = a.raw("/view_metadata/" + url.PathEscape(folder) + "?filename=" + url.QueryEscape(name))
	}
	picture, _ := a.file("/api/experiment/models/preview/"+url.PathEscape(folder)+"/"+strconv.Itoa(index)+"/"+(&url.URL{Path: name}).EscapedPath(), maxPreview)
	if a.err != nil {
		return
	}
	if len(metadata) > maxMetadata || len(metadata) > 0 && metadata[0] != '{' {
		metadata = nil
	}
	m.metadata[key], m.previews[key] = metadata, picture
}
