package delivery

import (
	"encoding/json"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Some nodes, such as the 3D previews, name a file in temp with a bare string instead of a filename, subfolder and
// type. Such a string cannot be told from text, so it only counts if the job wrote that file.

// BareFiles returns the files in temp that a node's valid output names with bare strings, for Output.
func (d *Deliverer) BareFiles(output json.RawMessage) (found []comfy.OutputFile) {
	folders := map[string][]string{}
	rewriteBareNames(output, func(item comfy.FileItem) comfy.FileItem {
		dir := path.Dir(pathOf(item))
		if _, listed := folders[dir]; !listed {
			folders[dir] = d.cfg.Workspace.Folder(dir)
		}
		if _, exists := slices.BinarySearch(folders[dir], item.Filename); exists {
			found = append(found, comfy.OutputFile{Key: "bare", Index: len(found), Item: item})
		}
		return item
	})
	return found
}

// RenameBareFiles gives the delivered files among BareFiles the names that they have for their user.
func (d *Deliverer) RenameBareFiles(output json.RawMessage) json.RawMessage {
	return rewriteBareNames(output, func(item comfy.FileItem) comfy.FileItem {
		if at, ok := d.Lookup(item); ok {
			item.Subfolder, item.Filename = at.Subfolder, at.Name
		}
		return item
	})
}

// rewriteBareNames calls rename for each string outside the output's file items that could be "a/b.glb",
// "temp/a/b.glb" or "a/b.glb [temp]", and keeps its form.
func rewriteBareNames(output json.RawMessage, rename func(comfy.FileItem) comfy.FileItem) json.RawMessage {
	const maxPath = 1024
	rewrite := func(text string) (string, error) {
		prefix, suffix, name := "", "", text
		if rest, ok := strings.CutPrefix(name, "temp/"); ok {
			prefix, name = "temp/", rest
		} else if rest, ok := strings.CutSuffix(name, " [temp]"); ok {
			suffix, name = " [temp]", rest
		}
		if len(name) > maxPath || path.Ext(name) == "" || !fs.ValidPath(name) {
			return text, nil
		}
		folder, file := path.Split(name)
		item := rename(comfy.FileItem{Type: string(files.Temp), Subfolder: strings.TrimSuffix(folder, "/"), Filename: file})
		return prefix + path.Join(item.Subfolder, item.Filename) + suffix, nil
	}
	if rawjson.Begins(output) != '{' {
		return output
	}
	var edits []rawjson.Edit
	lists, _ := rawjson.ObjectSpans(output, 0)
	for _, list := range lists {
		values, isList := rawjson.ArraySpans(output, list.Start)
		if !isList {
			values = []rawjson.Span{list}
		}
		for _, v := range values {
			var item comfy.FileItem
			if json.Unmarshal(output[v.Start:v.End], &item) == nil && item.Filename != "" && item.Type != "" {
				continue
			}
			if changed, _ := rawjson.RewriteStrings(output[v.Start:v.End], rewrite); changed != nil { // rewrite never fails
				edits = append(edits, rawjson.Edit{Start: v.Start, End: v.End, Value: changed})
			}
		}
	}
	return rawjson.Splice(output, edits)
}
