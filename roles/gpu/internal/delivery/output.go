package delivery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// ErrPostponed means that a node's files must wait for the end of the job, because a later node
// is given their names and may still delete some of them.
var ErrPostponed = errors.New("the node's files are delivered when the job has ended")

// Output delivers the files that a node's output lists, with the frames of its patterns and the
// files that share their numbers. It skips those that it has seen before or that do not exist.
func (d *Deliverer) Output(ctx context.Context, node string, listed []comfy.OutputFile, jobEnded bool) error {
	found := map[string]*File{}
	folders := map[string][]Entry{}
	beside := func(item comfy.FileItem) []Entry {
		dir := path.Dir(pathOf(item))
		if _, read := folders[dir]; !read {
			folders[dir] = d.cfg.Workspace.Folder(dir)
		}
		return folders[dir]
	}
	add := func(item comfy.FileItem) *File {
		at := pathOf(item)
		if d.byPath[at] != nil || found[at] != nil {
			return &File{}
		}
		found[at] = &File{Path: at, Place: placeOf(item), node: node}
		return found[at]
	}
	units := map[unit]bool{}
	for _, f := range listed {
		at := pathOf(f.Item)
		if !files.Area(f.Item.Type).Valid() || d.byPath[at] != nil || d.patterns[at] != nil {
			continue
		}
		file := add(f.Item)
		file.reported, file.Item = true, fmt.Sprintf("%s/%s/%d", node, f.Key, f.Index)
		if u, ok := unitOf(placeOf(f.Item)); ok {
			units[u] = true
			beside(f.Item)
		}
	}
	patterns := map[string]*File{}
	for _, f := range listed {
		if at := pathOf(f.Item); found[at] != nil && framePattern.MatchString(f.Item.Filename) {
			isFrame := frameMatcher(f.Item.Filename)
			for _, e := range beside(f.Item) {
				if isFrame(e.Item.Filename) {
					frame := add(e.Item)
					frame.patterned, patterns[at] = true, frame
				}
			}
		}
	}
	named := len(found)
	for _, entries := range folders {
		for _, e := range entries {
			if u, ok := unitOf(placeOf(e.Item)); ok && units[u] {
				add(e.Item)
			}
		}
	}
	if len(found) > named && !jobEnded && d.hasConsumer(node) {
		return ErrPostponed
	}
	all, err := d.read(ctx, slices.Collect(maps.Values(found)))
	if err != nil {
		return err
	}
	maps.Copy(d.patterns, patterns)
	return d.deliver(ctx, all)
}

func pathOf(item comfy.FileItem) string { return path.Join(item.Type, item.Subfolder, item.Filename) }

// framePattern matches the name by which ffmpeg writes a sequence, such as "x_00001.%03d.png".
var framePattern = regexp.MustCompile(`^(.*)%0?\d?d(.*)$`)

func frameMatcher(pattern string) func(name string) bool {
	m := framePattern.FindStringSubmatch(pattern)
	return func(name string) bool {
		rest, before := strings.CutPrefix(name, m[1])
		number, after := strings.CutSuffix(rest, m[2])
		return before && after && number != "" && strings.Trim(number, "0123456789") == ""
	}
}

func (d *Deliverer) hasConsumer(node string) bool {
	return slices.ContainsFunc(d.cfg.Graph.Nodes, func(n *workflow.Node) bool {
		return slices.ContainsFunc(n.Inputs, func(in workflow.Input) bool { return in.Link != nil && in.Link.Node == node })
	})
}

// Lookup returns the user's name for a file or a frame pattern that has been delivered.
func (d *Deliverer) Lookup(item comfy.FileItem) (files.Place, bool) {
	if f := d.byPath[pathOf(item)]; f != nil {
		return f.final, f.final != files.Place{}
	}
	frame := d.patterns[pathOf(item)]
	if frame == nil || frame.final == (files.Place{}) {
		return files.Place{}, false
	}
	at := frame.final
	if at.Name = placeOf(item).Name; !d.oldLeader {
		at.Name = frame.series.Place(at.Name, frame.series.start).Name
	}
	return at, true
}

// RenameMembers updates the members of an output's items that name another delivered file in the
// same folder, such as Video Combine's "workflow". It must run before the items are renamed.
func (d *Deliverer) RenameMembers(output json.RawMessage) json.RawMessage {
	var edits []rawjson.Edit
	lists, _ := rawjson.ObjectSpans(output, 0)
	for _, list := range lists {
		items, _ := rawjson.ArraySpans(output, list.Start)
		for _, span := range items {
			var item comfy.FileItem
			if json.Unmarshal(output[span.Start:span.End], &item) != nil || item.Filename == "" {
				continue
			}
			members, _ := rawjson.ObjectSpans(output, span.Start)
			for _, m := range members {
				name, isText := rawjson.Text(output[m.Start:m.End])
				if !isText || m.Key == "filename" || m.Key == "subfolder" || m.Key == "type" {
					continue
				}
				if at, ok := d.Lookup(comfy.FileItem{Filename: name, Subfolder: item.Subfolder, Type: item.Type}); ok {
					edits = append(edits, rawjson.Edit{Start: m.Start, End: m.End, Value: rawjson.Quote(at.Name)})
				}
			}
		}
	}
	return rawjson.Splice(output, edits)
}
