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

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// ErrPostponed means that a node's files must wait for the end of the job, because a later node
// is given their names and may still delete some of them.
var ErrPostponed = errors.New("the node's files will be delivered when the job ends")

// Output delivers the files that a node's output lists, with the frames of its patterns and the
// files that share their numbers. It skips those that it has seen before or that do not exist.
func (d *Deliverer) Output(ctx context.Context, node string, listed []comfy.OutputFile, jobEnded bool) error {
	s := search{Deliverer: d, node: node, found: map[string]*File{}, folders: map[string][]comfy.FileItem{}}
	units, patterns := map[unit]bool{}, map[string]*File{}
	for _, f := range listed {
		at := pathOf(f.Item)
		if !files.Area(f.Item.Type).Valid() || d.patterns[at] != nil {
			continue
		}
		file, added := s.add(f.Item)
		if !added {
			continue
		}
		file.reported, file.Item = true, fmt.Sprintf("%s/%s/%d", node, f.Key, f.Index)
		if frame := s.addFrames(f.Item); frame != nil {
			patterns[at] = frame
		}
		if u, ok := unitOf(file.Place); ok {
			units[u] = true
			s.beside(f.Item)
		}
	}
	if s.addCompanions(units) && !jobEnded && d.hasConsumer(node) {
		return ErrPostponed
	}
	all, err := d.read(ctx, slices.Collect(maps.Values(s.found)))
	if err != nil {
		return err
	}
	maps.Copy(d.patterns, patterns)
	return d.deliver(ctx, all)
}

// search collects the files of one node's output.
type search struct {
	*Deliverer
	node    string
	found   map[string]*File            // by path
	folders map[string][]comfy.FileItem // those that have been listed
}

func (s *search) add(item comfy.FileItem) (f *File, added bool) {
	at := pathOf(item)
	if s.byPath[at] != nil || s.found[at] != nil {
		return nil, false
	}
	s.found[at] = &File{Path: at, Place: placeOf(item), node: s.node}
	return s.found[at], true
}

// beside lists the folder of an item.
func (s *search) beside(item comfy.FileItem) []comfy.FileItem {
	dir := path.Dir(pathOf(item))
	if listed, ok := s.folders[dir]; ok {
		return listed
	}
	s.folders[dir] = nil
	for _, name := range s.cfg.Workspace.Folder(dir) {
		sibling := item
		sibling.Filename = path.Join(path.Dir(item.Filename), name)
		s.folders[dir] = append(s.folders[dir], sibling)
	}
	return s.folders[dir]
}

// addFrames adds the frames of an item that is a pattern, and returns one of them or nil.
func (s *search) addFrames(item comfy.FileItem) (frame *File) {
	m := framePattern.FindStringSubmatch(item.Filename)
	if m == nil {
		return nil
	}
	for _, sibling := range s.beside(item) {
		rest, before := strings.CutPrefix(sibling.Filename, m[1])
		number, after := strings.CutSuffix(rest, m[2])
		if !before || !after || number == "" || strings.Trim(number, "0123456789") != "" {
			continue
		}
		if f, added := s.add(sibling); added {
			f.patterned, frame = true, f
		}
	}
	return frame
}

// addCompanions adds the files in the listed folders that have one of these counter values, and
// reports whether there were any. Other files may still be being written by a later node.
func (s *search) addCompanions(units map[unit]bool) bool {
	before := len(s.found)
	for _, items := range s.folders {
		for _, item := range items {
			if u, ok := unitOf(placeOf(item)); ok && units[u] {
				s.add(item)
			}
		}
	}
	return len(s.found) > before
}

func pathOf(item comfy.FileItem) string { return path.Join(item.Type, item.Subfolder, item.Filename) }

// framePattern matches the name by which ffmpeg writes a sequence, such as "x_00001.%03d.png".
var framePattern = regexp.MustCompile(`^(.*)%0?\d?d(.*)$`)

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

// StoredRef returns the content that this job stored for an item, or "" if it stored none.
func (d *Deliverer) StoredRef(item comfy.FileItem) cluster.Ref {
	if f := d.byPath[pathOf(item)]; f != nil && f.series.verdict == files.Accepted {
		return f.Ref
	}
	return ""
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
