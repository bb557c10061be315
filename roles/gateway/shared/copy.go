package shared

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	rows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/scrub"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// MaxCopiedInputs bounds the input files that come with a copied workflow.
const MaxCopiedInputs = 500

var (
	errNoWorkflow = cluster.Errorf(cluster.Invalid, "This take has no editable workflow. Share it without the workflow.")
	errTooComplex = cluster.Errorf(cluster.TooLarge, "This workflow is too large to share. Share the take without it.")
)

// workflowSource is what a share's job left behind.
type workflowSource struct {
	flow       json.RawMessage // without API keys
	hadSecrets bool
	models     []string
	inputs     map[files.Place]cluster.Ref // what the job loaded; a GPU machine wrote this, so it only narrows
	start      string                      // the file that a continued shot began with, which flow doesn't load
}

func (h *Handler) source(ctx context.Context, e *entry) (out workflowSource, err error) {
	var row rows.Take
	h.TakeRows(func(t *rows.Table, _ *files.Table) { row, _ = t.Take(e.Owner, e.file.Place.Path()) })
	if row.History == "" || row.Prompt != e.file.Prompt {
		return out, errNoWorkflow
	}
	job, err := h.History(ctx, row.History)
	if err != nil {
		return out, cluster.Errorf(cluster.Unavailable, "This take's workflow can't be loaded right now. The machine that stores it may be offline. Try again in a minute.")
	}
	flow := comfy.Canvas(job.Prompt.ExtraData)
	graph, err := workflow.ParseGraph(job.Prompt.Prompt)
	switch {
	case err != nil || rawjson.Begins(flow) != '{':
		return out, errNoWorkflow
	case widgets.TooComplex(flow) || rawjson.Check(flow) != nil:
		return out, errTooComplex
	}
	out.models, out.inputs = graph.Models(), map[files.Place]cluster.Ref{}
	for value, ref := range job.Used.Inputs {
		out.inputs[files.PlaceOfValue(value)] = cluster.Ref(ref)
	}
	_, start := stages.WithoutStart(comfy.PromptRequest{Prompt: stages.Whole(job.Prompt.Prompt)})
	out.start = cmp.Or(start.LeadIn.File, start.Image)
	out.flow, out.hadSecrets = h.Documents.RemoveKeys(widgets.Reopenable(flow), job.Prompt.Prompt)
	return out, nil
}

// copied is the response of Copy.
type copied struct {
	Path          string   `json:"path"`           // of the saved workflow
	Inputs        []string `json:"inputs"`         // as the copy names them
	Missing       []string `json:"missing"`        // inputs that could not be passed on
	PrivateModels []string `json:"private_models"` // the owner's, which the recipient lacks
	KeysRemoved   bool     `json:"keys_removed,omitempty"`
	Uncleaned     []string `json:"uncleaned,omitempty"` // those of Missing whose metadata can't be removed
}

// Copy is POST /workshop/shared/{share}/copy. It saves the workflow and its inputs as the caller's own
// files. Repeating it adds nothing unless they have changed their copy.
func (h *Handler) Copy(c *web.Call) {
	e, ok := h.find(c)
	switch {
	case !ok:
	case !e.Workflow:
		c.Fail(cluster.Errorf(cluster.NotFound, "This take was shared without its workflow."))
	case h.mayLog(c):
		out, err := h.copy(c, &e)
		answer(c, out, err)
	}
}

func (h *Handler) copy(c *web.Call, e *entry) (copied, error) {
	defer h.Quotas.Of(c.User).Copy()()
	source, err := h.source(c, e)
	if err != nil {
		return copied{}, err
	}
	out := copied{Inputs: []string{}, Missing: []string{}, PrivateModels: []string{}, KeysRemoved: source.hadSecrets}
	inputs, missing := h.inputsOf(e.Owner, &source)
	if out.Missing = append(out.Missing, missing...); source.start != "" {
		out.Missing = append(out.Missing, source.start)
	}
	if err := h.checkRoom(c.User, inputs, int64(len(source.flow))); err != nil {
		return out, err
	}
	renamed := map[string]string{}
	for _, in := range inputs {
		switch name, err := h.copyInput(c, e, in); {
		case errors.Is(err, scrub.ErrUnsupported):
			out.Missing, out.Uncleaned = append(out.Missing, in.value), append(out.Uncleaned, in.value)
		case err != nil:
			return out, err
		default:
			renamed[in.value], out.Inputs = name, append(out.Inputs, name)
		}
	}
	flow := saved.RewriteWidgets(source.flow, func(_, value string) string {
		if name, ok := renamed[value]; ok {
			return name
		}
		return value
	})
	catalogue := h.Catalogue()
	for _, name := range source.models {
		if catalogue.Loaded(e.Owner, name).Owner != "" && catalogue.Loaded(c.User, name).Name == "" {
			out.PrivateModels = append(out.PrivateModels, name)
		}
	}
	out.Path, err = h.Documents.SaveCopy(c, "Shared/"+strings.TrimSuffix(h.Store.fileName(e, ".json"), ".json"), flow)
	return out, err
}

// input is a file, or a folder of files, that a workflow names.
type input struct {
	value  string
	folder bool
	files  []files.File
}

// inputsOf returns the owner's files that the workflow names and the job loaded, if they are unchanged.
// So a file that was added or replaced after the take was made is never passed on.
func (h *Handler) inputsOf(owner cluster.User, source *workflowSource) (found []input, missing []string) {
	folders, loaded := map[string][]files.File{}, func(f files.File) bool { return source.inputs[f.Place] == f.Ref }
	for _, f := range h.Media.Uploads(owner) {
		for dir := f.Place.Subfolder; loaded(f) && dir != "" && dir != "."; dir = path.Dir(dir) {
			folders[dir] = append(folders[dir], f)
		}
	}
	seen := map[string]bool{"": true}
	saved.RewriteWidgets(source.flow, func(class, value string) string {
		if seen[value] {
			return value
		}
		seen[value] = true
		switch f, ok := h.Media.UserFile(owner, value); {
		case ok && loaded(f):
			found = append(found, input{value, false, []files.File{f}})
		case folders[value] != nil:
			found = append(found, input{value, true, folders[value]})
		case source.inputs[files.PlaceOfValue(value)] != "" || web.LoadsMedia(class, value):
			missing = append(missing, value)
		}
		return value
	})
	return found, missing
}

// checkRoom refuses a copy that does not fit, before any of it is made.
func (h *Handler) checkRoom(u cluster.User, inputs []input, size int64) error {
	count := 0
	for _, in := range inputs {
		count += len(in.files)
		for _, f := range in.files {
			size += f.Size
		}
	}
	if count > MaxCopiedInputs {
		return cluster.Errorf(cluster.TooLarge, "This workflow loads %d files, but a copy can include at most %d.", count, MaxCopiedInputs)
	}
	return h.Quotas.Of(u).Room(size)
}

// copyInput adds an input to the caller's uploads, and returns how their workflow must name it.
// A name that is taken by other content gets a number, as with any upload.
func (h *Handler) copyInput(c *web.Call, e *entry, in input) (name string, err error) {
	for _, f := range in.files { // so that no folder is copied in part
		if err := h.Store.checkCleanable(c, f.Ref); err != nil && !e.passesOn(f, err) {
			return "", err
		}
	}
	if in.folder {
		name = fmt.Sprintf("%s-shared-%d", parcel.Name(path.Base(in.value)), e.ID)
		for _, f := range slices.Backward(in.files) {
			if _, err := h.copyFile(c, e, f, files.PlaceOf(files.Input, name+strings.TrimPrefix(f.Place.Path(), in.value))); err != nil {
				return "", err
			}
		}
		return name, nil
	}
	to := files.Place{Area: files.Input, Name: in.files[0].Place.Name} // nodes list the top of the input folder
	if top, _, _ := strings.Cut(in.files[0].Place.Subfolder, "/"); top == "3d" {
		to.Subfolder = top
	}
	if to, err = h.copyFile(c, e, in.files[0], to); err != nil {
		return "", err
	}
	if _, area := workflow.SplitAnnotation(in.value); area != "" {
		return to.Path() + " [" + string(files.Input) + "]", nil
	}
	return to.Path(), nil
}

// passesOn reports whether a file that failed to be cleaned is copied anyway. Only an upload is, and only
// with its owner's consent.
func (e *entry) passesOn(f files.File, err error) bool {
	return errors.Is(err, scrub.ErrUnsupported) && f.Prompt == "" && e.AllowUncleaned
}

// copyFile removes metadata first, because an input may be a take with a workflow of its own, or a photo
// with a location. A video then needs colour tags, because only its metadata showed how it was encoded.
func (h *Handler) copyFile(c *web.Call, e *entry, f files.File, to files.Place) (files.Place, error) {
	file, content, err := h.Store.OpenClean(c, f.Ref)
	if e.passesOn(f, err) {
		file, content, err = h.Store.openUnchanged(c, f.Ref)
	}
	if err != nil {
		return to, err
	}
	if content, _, err = h.Store.clips.WithColourTags(c, f.Ref, content, content.Size()); err == nil {
		to, err = h.Media.Enter(c, files.PutInput{Place: to, Size: content.Size()}, content)
	}
	return to, errors.Join(err, file.Close())
}
