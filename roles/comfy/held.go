package comfy

import (
	"bytes"
	"encoding/json"
	"net/url"
	"path"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Pictures that a ComfyUI holds in memory for a program beside it (krita's plugin, over the
// nodes of comfyui-tooling-nodes) have an id and no file. Here each is a file of the folder
// Held, so that it is kept and found as others are.
const (
	Held     = "external_tooling"   // a subfolder of temp
	LoadHeld = "ETN_LoadImageCache" // the node that takes one, by its input id
)

// HeldPath is where such a picture is put, and fetched.
func HeldPath(id string) string { return "/api/etn/image/" + url.PathEscape(id) }

// held returns the id of a file that is none at the server.
func (f FileItem) held() (id string, ok bool) {
	return strings.TrimSuffix(f.Filename, path.Ext(f.Filename)), f.Subfolder == Held && f.Type == "temp"
}

// Address is the path and query under which the server gives a file.
func (f FileItem) Address() string {
	if id, ok := f.held(); ok {
		return HeldPath(id)
	}
	return "/view?" + url.Values{"filename": {f.Filename}, "subfolder": {f.Subfolder}, "type": {f.Type}}.Encode()
}

// NameHeld gives the pictures of an output that are held in memory the names of files. All
// else keeps its bytes.
func NameHeld(raw json.RawMessage) json.RawMessage {
	if !bytes.Contains(raw, []byte(`"source"`)) || rawjson.Check(raw) != nil {
		return raw
	}
	var edits []rawjson.Edit
	lists, _ := rawjson.ObjectSpans(raw, 0)
	for _, list := range lists {
		items, _ := rawjson.ArraySpans(raw, list.Start)
		for _, it := range items {
			fields, _ := rawjson.ObjectSpans(raw, it.Start)
			text := func(key string) string {
				s, _ := rawjson.Find(fields, key)
				v, _ := rawjson.Text(json.RawMessage(raw[s.Start:s.End]))
				return v
			}
			kind, ok := rawjson.Find(fields, "type")
			id := text("id")
			if !ok || id == "" || text("source") != "http" || text("filename") != "" {
				continue
			}
			name := id + "." + path.Base(text("content-type"))
			edits = append(edits,
				rawjson.Edit{Start: fields[0].KeyStart, End: fields[0].KeyStart, Value: []byte(`"filename":` + string(rawjson.Quote(name)) + `,"subfolder":"` + Held + `",`)},
				rawjson.Edit{Start: kind.Start, End: kind.End, Value: []byte(`"temp"`)})
		}
	}
	return rawjson.Splice(raw, edits)
}
