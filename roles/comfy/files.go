package comfy

import (
	"encoding/json"
	"fmt"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// FileItem names a file of a server: in its folder Type ("output", "input" or
// "temp"), below Subfolder.
type FileItem struct {
	Filename  string `json:"filename"`
	Subfolder string `json:"subfolder"`
	Type      string `json:"type"`
}

// Upload is a file to be put into one of the server's folders.
type Upload struct {
	Name      string // base name
	Subfolder string
	Type      string // "" means "input"
	Overwrite bool
}

// UploadResponse is the answer of POST /upload/image.
type UploadResponse struct {
	Name      string `json:"name"`
	Subfolder string `json:"subfolder"`
	Type      string `json:"type"`
}

// OutputFile is one file of a node's output: the list it stands in ("images",
// "audio", "gifs"), its place there, and the item with all that it carries.
type OutputFile struct {
	Key   string
	Index int
	Item  FileItem
	Raw   json.RawMessage
}

// OutputFiles lists the files of an executed message's output, in order. Lists
// of anything else (text, animated) have none.
func OutputFiles(raw json.RawMessage) ([]OutputFile, error) {
	var out []OutputFile
	err := eachFile(raw, func(f OutputFile, _ []rawjson.Span) error {
		out = append(out, f)
		return nil
	})
	return out, err
}

// IsInput reports whether a node only shows a file that the job was given, as Load Video does since ComfyUI 0.35.
func (f OutputFile) IsInput() bool { return f.Item.Type == "input" }

// RewriteOutputFiles replaces the files of an output by what fn returns. The
// three names are changed and the members that tell a path on the server's
// machine are left out; what else an item carries (format, frame rate) and all
// other keys keep their bytes.
func RewriteOutputFiles(raw json.RawMessage, fn func(key string, i int, item FileItem) (FileItem, error)) (json.RawMessage, error) {
	var edits []rawjson.Edit
	err := eachFile(raw, func(f OutputFile, fields []rawjson.Span) error {
		now, err := fn(f.Key, f.Index, f.Item)
		if err != nil {
			return err
		}
		names := map[string][2]string{"filename": {f.Item.Filename, now.Filename}, "subfolder": {f.Item.Subfolder, now.Subfolder}, "type": {f.Item.Type, now.Type}}
		for i, s := range fields {
			if name, ok := names[s.Key]; ok && name[0] != name[1] {
				edits = append(edits, rawjson.Edit{Start: s.Start, End: s.End, Value: rawjson.Quote(name[1])})
			}
			if hostPath(s.Key) {
				edits = append(edits, cut(fields, i))
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("could not rewrite the output file names: %w", err)
	}
	return rawjson.Splice(raw, edits), nil
}

// hostPath knows the members in which a fork of ComfyUI and a video pack tell
// where on their disk a file is. That is nobody's business.
func hostPath(key string) bool { return key == "abs_path" || key == "fullpath" }

// cut takes member i out of an object that has others before or after it: an
// item always has its three names. A cut reaches from the end of the member
// before to its own end, or, when all before it are cut as well, up to the
// beginning of the next.
func cut(fields []rawjson.Span, i int) rawjson.Edit {
	first := true
	for _, s := range fields[:i] {
		first = first && hostPath(s.Key)
	}
	if !first {
		return rawjson.Edit{Start: fields[i-1].End, End: fields[i].End}
	}
	return rawjson.Edit{Start: fields[i].KeyStart, End: fields[i+1].KeyStart}
}

// eachFile calls fn with each file and the spans of its item's members.
func eachFile(raw json.RawMessage, fn func(f OutputFile, fields []rawjson.Span) error) error {
	if rawjson.IsNull(raw) {
		return nil
	}
	if err := rawjson.Check(raw); err != nil {
		return fmt.Errorf("invalid node output: %w", err)
	}
	lists, _ := rawjson.ObjectSpans(raw, 0)
	for _, list := range lists {
		items, _ := rawjson.ArraySpans(raw, list.Start)
		for i, it := range items {
			fields, ok := rawjson.ObjectSpans(raw, it.Start)
			if !ok {
				continue
			}
			item, ok := fileItem(raw, fields)
			if !ok {
				continue
			}
			if err := fn(OutputFile{Key: list.Key, Index: i, Item: item, Raw: json.RawMessage(raw[it.Start:it.End:it.End])}, fields); err != nil {
				return err
			}
		}
	}
	return nil
}

// fileItem needs all three names: an object with a filename only is a node's
// own business.
func fileItem(raw []byte, fields []rawjson.Span) (FileItem, bool) {
	var names [3]string
	for i, key := range []string{"filename", "subfolder", "type"} {
		s, ok := rawjson.Find(fields, key)
		if !ok {
			return FileItem{}, false
		}
		if names[i], ok = rawjson.Text(json.RawMessage(raw[s.Start:s.End])); !ok {
			return FileItem{}, false
		}
	}
	return FileItem{names[0], names[1], names[2]}, names[0] != ""
}
