package carry

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// The folders. What is below comfyui has the places of an installation.
const (
	takesDir     = "Takes/"
	comfyui      = "ComfyUI/"
	workflowsDir = comfyui + "user/default/workflows/"
	notSaved     = "Not saved"
)

// packed is a take on its way, with what is read out of its job.
type packed struct {
	takes.Take
	Path   string   // in the ZIP
	Models []string // that it loads
	Lost   bool     // what made it cannot be read now
	length length   // of a film
}

// pack lists the files: takes, their workflows and what these load; with all of it the workflows
// and uploads that made nothing yet, too.
func (k *Carrier) pack(c *web.Call, chosen []takes.Take, all bool) ([]parcel.File, error) {
	var out []parcel.File
	var list []packed
	life := c.Life // the ZIP is made after the call
	inputs := map[files.Place]files.File{}
	newest := int64(0)
	for _, t := range chosen {
		newest = max(newest, t.File.Created)
		p := packed{Take: t, Path: takesDir + nameOf(t)}
		out = append(out, k.stored(c.Life, p.Path, t.File))
		j, err := k.jobOf(c, t.History)
		p.Lost = t.History != "" && err != nil // the machine that keeps it is away: all else goes home
		if t.History != "" && !p.Lost {
			p.Models = j.models
			for _, value := range j.inputs {
				if f, ok := k.cfg.InputFile(c.User, value); ok {
					inputs[f.Place] = f
				}
			}
			name := strings.TrimSuffix(nameOf(t), path.Ext(t.File.Place.Name)) + ".json"
			out = append(out, parcel.File{
				Name: workflowsDir + takesDir + name, Modified: time.UnixMilli(t.File.Created).UTC(), Size: j.size, Mark: "workflow of " + string(t.History),
				Open: func() (parcel.Contents, error) {
					entry, err := k.cfg.Entry(life, t.History)
					return contents{bytes.NewReader(workflowOf(entry))}, err
				},
			})
		}
		if t.Kind == "film" {
			p.length = k.lengthOf(c.Life, t.File)
		}
		list = append(list, p)
	}
	for _, w := range k.cfg.Documents.Workflows(c.User) {
		if !all && !usedBy(chosen, w.Name) {
			continue
		}
		raw, err := k.cfg.Documents.Workflow(c, c.User, w.Path)
		if err != nil {
			return nil, err
		}
		out = append(out, written(workflowsDir+parcel.Path(w.Name)+".json", w.Modified, raw))
	}
	if all {
		for _, f := range k.cfg.Uploads(c.User) {
			inputs[f.Place] = f
		}
	}
	for _, at := range sorted(inputs) {
		out = append(out, k.stored(c.Life, comfyui+string(at.Area)+"/"+parcel.Path(at.Path()), inputs[at]))
	}
	known := k.cfg.Catalogue()
	model := func(name string) catalogue.Model { return known.Loaded(c.User, name) }
	return append(out, lists(list, newest, model)...), nil
}

// nameOf is the name of a take below its folder: its shot, its number, and what it was called.
func nameOf(t takes.Take) string {
	name := parcel.Name(t.File.Place.Name)
	if t.Number > 0 {
		name = fmt.Sprintf("%03d %s", t.Number, name)
	}
	if t.Shot == "" {
		return notSaved + "/" + name
	}
	return parcel.Path(t.Shot) + "/" + name
}

func usedBy(chosen []takes.Take, shot string) bool {
	for _, t := range chosen {
		if t.Shot == shot {
			return true
		}
	}
	return false
}

// job is what is remembered of one that made takes. Its workflow can have half a megabyte, and
// there are thousands: each is read again when its turn comes.
type job struct {
	size   int64    // of its workflow, in bytes
	models []string // that it loads
	inputs []string // names of files of theirs
}

// jobOf reads what a job's history says.
func (k *Carrier) jobOf(c *web.Call, history cluster.Ref) (job, error) {
	k.mu.Lock()
	j, known := k.jobs[history]
	k.mu.Unlock()
	if known {
		return j, nil
	}
	if history == "" {
		return job{}, nil
	}
	entry, err := k.cfg.Entry(c.Life, history)
	if err != nil {
		return job{}, err
	}
	j.size = int64(len(workflowOf(entry)))
	if graph, err := workflow.ParseGraph(entry.Prompt.Prompt); err == nil {
		j.models = graph.Models()
		_ = graph.Strings(func(_ *workflow.Node, _, value string) (string, error) { // which never fails
			if _, ok := k.cfg.InputFile(c.User, value); ok {
				j.inputs = append(j.inputs, value)
			}
			return value, nil
		})
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.jobs == nil || len(k.jobs) >= maxJobs {
		k.jobs = map[cluster.Ref]job{}
	}
	k.jobs[history] = j
	return j, nil
}

// workflowOf is what the page had, else the prompt, which ComfyUI opens too.
func workflowOf(e comfy.HistoryEntry) []byte {
	if flow := comfy.Workflow(e.Prompt.ExtraData); flow != nil {
		return flow
	}
	return e.Prompt.Prompt
}

// stored is a file that the workshop keeps.
func (k *Carrier) stored(ctx context.Context, name string, f files.File) parcel.File {
	return parcel.File{
		Name: name, Modified: time.UnixMilli(f.Created).UTC(), Size: f.Size, Mark: string(f.Ref),
		Open: func() (parcel.Contents, error) { return k.cfg.Blobs.Open(ctx, f.Ref) },
	}
}

type contents struct{ *bytes.Reader }

func (contents) Close() error { return nil }

// written is a file that is made here. The same again is the same bytes.
func written(name string, at int64, raw []byte) parcel.File {
	sum := sha256.Sum256(raw)
	return parcel.File{
		Name: name, Modified: time.UnixMilli(at).UTC(), Size: int64(len(raw)), Mark: string(sum[:]),
		Open: func() (parcel.Contents, error) { return contents{bytes.NewReader(raw)}, nil },
	}
}
