package carry

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	marks "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// packed is a take on its way, with what is read out of its job.
type packed struct {
	takes.Take
	location
	Facts    workflow.Facts        // of its own save node; they replace those in the row
	Models   []string              // that it loads
	Lost     bool                  // what made it cannot be read now
	Absent   bool                  // its file is lost or unavailable
	Missing  []string              // inputs that its job loaded and that have been deleted since
	Replaced []string              // inputs whose names have been given to other contents since
	video    mediafile.Description // zero if it is no video, or its length is not known

	Film       string // its title
	ShotNumber int    // in that film, or 0
}

// pack lists the files: takes, their workflows and what these load; with all of it the workflows
// and uploads that made nothing yet, too. Every name is final before anything refers to it.
// The listing stops when ctx ends.
func (k *Carrier) pack(ctx context.Context, c *web.Call, chosen []takes.Take, layout map[string]location, all bool) ([]parcel.File, error) {
	life := c.Life // the ZIP is made after the call
	uploads := k.cfg.Uploads(c.User)
	in := newInputs(uploads, func(value string) (files.File, bool) { return k.cfg.InputFile(c.User, value) })
	if all {
		for _, f := range uploads {
			in.packed[f.Place] = f
		}
	}
	documents, missing, err := k.savedWorkflows(ctx, c, chosen, all, in)
	if err != nil {
		return nil, err
	}
	list := make([]packed, len(chosen))
	var media []parcel.File
	newest := int64(0)
	for i, t := range chosen {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		p := &list[i]
		*p = packed{Take: t, location: layout[t.ID], Facts: k.cfg.Takes.Facts(life, t)}
		newest = max(newest, t.Finished())
		if t.Frames() == nil {
			media = append(media, k.stored(life, p.Path, t.File))
		}
		for n, frame := range t.Frames() {
			media = append(media, k.stored(life, p.frames[n], frame))
		}
		if mayMove(&t) {
			p.video, _ = k.clips.Describe(life, t.File) // the lists say that its length is unknown
		}
		documents = append(documents, k.takeWorkflows(life, p, in)...)
		if p.Lost {
			missing[workflowsDir+p.workflow] = blob.IsLost(k.cfg.Blobs, p.History)
		}
	}
	for i := range list {
		for n, companion := range list[i].Companions() {
			if _, isLoaded := in.packed[companion.Place]; !isLoaded || !companion.IsLatent() { // A loaded latent is in the ComfyUI folder.
				media = append(media, k.stored(life, list[i].companions[n], companion))
			}
		}
	}
	in.assignPaths()

	// Workflows come first: they are read when their turn comes, and saving a small one before that
	// would interrupt a long download.
	names := make([]string, len(documents))
	for i, d := range documents {
		names[i] = workflowsDir + d.name
	}
	var out []parcel.File
	for i, name := range parcel.PortablePaths(names) {
		f, err := documents[i].file(ctx, name, in.renamed)
		if err != nil {
			return nil, err
		}
		out = append(out, f)
	}
	for _, at := range in.order {
		media = append(media, k.stored(life, comfyui+in.paths[at], in.packed[at]))
	}
	out = append(out, k.withoutMissing(ctx, media, missing)...)
	for i := range list {
		_, list[i].Absent = missing[list[i].Path]
	}
	films, err := k.films(c, list)
	if all && len(films) > 0 {
		var folders []parcel.File
		folders, err = k.filmFiles(ctx, c, films, chosen, locations(list, in), newest)
		out = append(out, folders...)
	}
	if all && err != nil {
		missing[filmsDir] = false // unavailable, rather than lost
	}
	out = append(out, missing.report(newest)...)
	known := k.cfg.Catalogue()
	model := func(name string) catalogue.Model { return known.Loaded(c.User, name) }
	zone := c.TimeZone.Or(time.UTC)
	e, err := k.cut(c) // a cut that cannot be read holds up nothing else
	t := homeTimeline(&e, list, in, all)
	t.cutLost = all && err != nil
	_ = k.useCameraTimecodes(c, &t) // Nor does a busy ffprobe. The remaining clips then start at zero.
	comments := k.commentsOf(ctx, c)
	t.annotate(chosen, e.Drafts, comments, c.QueryArgs().GetBool("notes"))
	out = append(out, lists(list, &t, newest, zone, model)...)
	out = append(out, commentFiles(list, comments)...)
	if all && len(t.events) > 0 {
		out = append(out, written(sourcesFile, newest, k.sources(ctx, c, &t, chosen, e.Names)))
	}
	for i := range out {
		out[i].Modified = zone.In(out[i].Modified)
	}
	return out, nil
}

// savedWorkflows describes the saved workflows to export, and adds what they load to in.
func (k *Carrier) savedWorkflows(ctx context.Context, c *web.Call, chosen []takes.Take, all bool, in *inputs) ([]document, missingFiles, error) {
	var out []document
	missing := missingFiles{}
	for _, w := range slices.Backward(k.cfg.Documents.Workflows(c.User)) { // the oldest keeps a contested name
		if !all && !usedBy(chosen, w.Name) {
			continue
		}
		if ref := k.cfg.Documents.WorkflowBlob(c.User, w.Path); blob.Unavailable(ctx, k.cfg.Blobs, ref)[ref] {
			missing[workflowsDir+w.Name+".json"] = blob.IsLost(k.cfg.Blobs, ref)
			continue
		}
		d, body, err := k.openSaved(c.Life, c.User, w.Path)
		if err != nil {
			return nil, nil, err
		}
		d.name, d.modified = w.Name+".json", w.Modified
		d.inputs, err = distinctStrings(cancellable{ctx, body}, in.add)
		if err = errors.Join(err, body.Close()); err != nil {
			return nil, nil, err
		}
		out = append(out, d)
	}
	return out, missing, nil
}

// openSaved opens a saved workflow, and describes how to open the same contents again. A large
// one is only held in memory for a viewer, to remove its API keys.
func (k *Carrier) openSaved(ctx context.Context, user cluster.User, path string) (document, io.ReadCloser, error) {
	if ref := k.cfg.Documents.WorkflowBlob(user, path); ref != "" && redact.For(ctx) == nil {
		f, err := k.cfg.Blobs.Open(ctx, ref)
		if err != nil {
			return document{}, nil, cluster.Errorf(cluster.Unavailable, "The workflow %q can't be read at the moment. Try again in a minute.", path)
		}
		open := func() (parcel.Contents, error) { return k.cfg.Blobs.Open(ctx, ref) }
		return document{size: f.Size(), sum: string(ref), open: open}, f, nil
	}
	read := func() ([]byte, error) { return k.cfg.Documents.Workflow(ctx, user, path) }
	raw, err := read()
	sum := checksum(raw)
	return document{size: int64(len(raw)), sum: sum, open: reread(sum, read)}, contents{bytes.NewReader(raw)}, err
}

func usedBy(chosen []takes.Take, shot string) bool {
	for _, t := range chosen {
		if t.WorkflowName == shot {
			return true
		}
	}
	return false
}

// takeWorkflows completes p from its job, adds the job's inputs to in, and describes its workflows.
func (k *Carrier) takeWorkflows(ctx context.Context, p *packed, in *inputs) []document {
	history := p.History
	if history == "" {
		return nil
	}
	j, err := k.jobOf(ctx, history)
	if err != nil || blob.IsLost(k.cfg.Blobs, history) { // Everything else is still exported.
		p.Lost = true
		return nil
	}
	p.Models = j.models
	d := document{name: p.workflow, modified: p.File.Created, size: j.size, sum: j.sum}
	d.open = reread(j.sum, func() ([]byte, error) {
		entry, err := k.cfg.Entry(ctx, history)
		return workflowOf(entry), err
	})
	for _, value := range j.candidates {
		if in.add(value) {
			d.inputs = append(d.inputs, value)
		}
	}
	for _, value := range j.used {
		if !in.add(value) {
			p.Missing = append(p.Missing, value)
		} else if f, ok := in.find(value); ok && string(f.Ref) != j.refs[value] {
			p.Replaced = append(p.Replaced, value)
		}
	}
	if !j.isCut {
		return []document{d}
	}
	asRun, err := k.promptAsRun(ctx, p, &j, d)
	if err != nil {
		p.Lost = true
		return nil
	}
	return []document{d, asRun}
}

// mayMove reports whether a take may be a video or an animation. A PNG is rarely animated and there
// can be thousands, so only starred ones are opened.
func mayMove(t *takes.Take) bool {
	ext := strings.ToLower(path.Ext(t.File.Place.Name))
	return t.Kind == "film" || t.Frames() == nil && (ext == ".webp" || ext == ".gif" || ext == ".png" && t.Mark == marks.Star)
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
