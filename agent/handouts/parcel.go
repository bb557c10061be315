package handouts

import (
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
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

	keysRemoved bool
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
	p.workflow = saved.RewriteWidgets(raw, func(class, value string) string {
		if f, ok := find(value); ok && value != "" {
			return p.add(f, value)
		}
		if web.LoadsMedia(class, value) && !slices.Contains(p.missing, value) {
			p.missing = append(p.missing, value)
		}
		return value
	})
	if n := len(p.inputs); n > classroom.MaxInputs {
		return p, cluster.Errorf(cluster.TooLarge, "This workflow loads %d files, but a handout can include at most %d. Split it into smaller workflows.", n, classroom.MaxInputs)
	}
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
