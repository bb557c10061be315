package apiv2

import (
	"encoding/base64"
	"encoding/json"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// A file's id is what a workflow calls it, "shot 1/a.png [output]", in letters that fit an
// address. It says nothing of whose it is: each person's are looked up among their own.

func idOf(p files.Place) string {
	name := p.Name
	if p.Subfolder != "" {
		name = p.Subfolder + "/" + name
	}
	if p.Area != files.Input {
		name += " [" + string(p.Area) + "]"
	}
	return base64.RawURLEncoding.EncodeToString([]byte(name))
}

// byID finds a file, and what a workflow calls it.
func (a *API) byID(u cluster.User, id string) (f files.File, name string, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(id)
	if err != nil {
		return f, "", false
	}
	f, ok = a.cfg.Media.UserFile(u, string(raw))
	return f, string(raw), ok
}

// resolve puts names into a workflow where an SDK has put references to files, and lists
// those that lead to none. All else keeps its bytes.
func (a *API) resolve(u cluster.User, graph json.RawMessage) (_ json.RawMessage, missing []string) {
	if rawjson.Check(graph) != nil {
		return graph, nil // it is refused with the reason further on
	}
	var edits []rawjson.Edit
	var walk func(at rawjson.Span)
	walk = func(at rawjson.Span) {
		members, ok := rawjson.ObjectSpans(graph, at.Start)
		if !ok {
			members, _ = rawjson.ArraySpans(graph, at.Start)
		}
		text := func(s rawjson.Span) string { t, _ := rawjson.Text(graph[s.Start:s.End]); return t }
		if kind, named := rawjson.Find(members, "__type"); !ok || !named || text(kind) != "core/ASSET" {
			for _, m := range members {
				walk(m)
			}
			return
		}
		info, _ := rawjson.Find(members, "info")
		of, _ := rawjson.ObjectSpans(graph, info.Start)
		id, _ := rawjson.Find(of, "id")
		if _, name, there := a.byID(u, text(id)); there {
			edits = append(edits, rawjson.Edit{Start: at.Start, End: at.End, Value: rawjson.Quote(name)})
		} else {
			missing = append(missing, text(id))
		}
	}
	walk(rawjson.Span{End: len(graph)})
	return rawjson.Splice(graph, edits), missing
}
