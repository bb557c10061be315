package handouts

import (
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// parcel is a workflow with what it loads.
type parcel struct {
	workflow []byte
	packed   []byte // the same, compressed
	size     int64
	inputs   []classroom.Input
	missing  []string
}

// pack finds the files that a workflow loads, by how it names them, and gives each a name made
// of its own and of what is in it. So it is never in the place of another one, whoever has it,
// and a file that is given twice is there once.
func pack(raw []byte, find func(value string) (files.File, bool)) (p parcel, err error) {
	if err := rawjson.Check(raw); err != nil {
		return p, errNoWorkflow
	}
	top, _ := rawjson.ObjectSpans(raw, 0)
	if nodes, ok := rawjson.Find(top, "nodes"); !ok || raw[nodes.Start] != '[' {
		return p, errNoWorkflow
	}
	var edits []rawjson.Edit
	for _, w := range widgets(raw, 0, "", nil) {
		now, err := rawjson.RewriteStrings(raw[w.start:w.end], func(value string) (string, error) {
			if f, ok := find(value); ok && value != "" {
				return p.add(f, value), nil
			}
			if loads(w.class, value) && !slices.Contains(p.missing, value) {
				p.missing = append(p.missing, value)
			}
			return value, nil
		})
		if err != nil {
			return p, err
		}
		if now != nil {
			edits = append(edits, rawjson.Edit{Start: w.start, End: w.end, Value: now})
		}
	}
	if n := len(p.inputs); n > classroom.MaxInputs {
		return p, cluster.Errorf(cluster.TooLarge, "This workflow loads %d files, but a handout can include at most %d. Split it into smaller workflows.", n, classroom.MaxInputs)
	}
	p.workflow = rawjson.Splice(raw, edits)
	p.size = int64(len(p.workflow))
	return p, nil
}

var errNoWorkflow = cluster.Errorf(cluster.Invalid, "This is not a saved ComfyUI workflow. Open it in ComfyUI, save it, and send the saved version.")

// maxEnding is how long the ending of a name may be, in bytes; a longer one is none.
const maxEnding = 10

// add takes a file along and returns how the workflow names it from now on. All stand at the
// top of the input folder, where nodes list them; models in 3D are looked for in a folder.
func (p *parcel) add(f files.File, value string) string {
	ext := path.Ext(f.Place.Name)
	if len(ext) > maxEnding {
		ext = ""
	}
	stem, mark := strings.TrimSuffix(f.Place.Name, ext), "-"+string(f.Ref[:8])
	if !strings.HasSuffix(stem, mark) { // else it was given before
		stem = cluster.Clip(strings.TrimLeft(stem, ". "), classroom.MaxName-len(mark)-maxEnding) + mark
	}
	in := classroom.Input{Name: stem + strings.TrimSpace(ext), Ref: f.Ref, Size: f.Size}
	if folder, _, _ := strings.Cut(f.Place.Subfolder, "/"); folder == "3d" {
		in.Name = "3d/" + in.Name
	}
	if !slices.Contains(p.inputs, in) {
		p.inputs = append(p.inputs, in)
	}
	if _, folder := workflow.SplitAnnotation(value); folder != "" {
		return in.Name + " [" + string(files.Input) + "]"
	}
	return in.Name
}

// loads reports whether a node seems to load a file of that name: what it is called and what
// the file's name ends in are all that a saved workflow tells.
func loads(class, value string) bool {
	base, _ := workflow.SplitAnnotation(value)
	kind, _ := web.MediaType(base)
	media, _, _ := strings.Cut(kind, "/")
	return strings.Contains(class, "Load") && slices.Contains([]string{"image", "video", "audio", "model"}, media)
}

// widget is where the values of a node stand in a workflow.
type widget struct {
	class      string
	start, end int
}

// widgets finds them at or after an offset, those in subgraphs too: names of files stand there
// and nowhere else.
func widgets(raw []byte, at int, class string, out []widget) []widget {
	spans, isObject := rawjson.ObjectSpans(raw, at)
	if !isObject {
		spans, _ = rawjson.ArraySpans(raw, at)
	}
	if t, ok := rawjson.Find(spans, "type"); ok && isObject {
		class, _ = rawjson.Text(raw[t.Start:t.End])
	}
	for _, s := range spans {
		switch {
		case s.Key == "widgets_values":
			out = append(out, widget{class, s.Start, s.End})
		case raw[s.Start] == '{' || raw[s.Start] == '[':
			out = widgets(raw, s.Start, class, out)
		}
	}
	return out
}
