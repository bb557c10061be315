// Package officialtemplates lists ComfyUI's official templates for the instructor. It downloads their
// checksum-verified package on first use, without the media, and suggests those that need no further model.
package officialtemplates

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Catalogue serves the official templates. It is safe for concurrent use.
type Catalogue struct {
	Source  wheels.Source
	Wheel   wheels.Wheel
	Preview *preview.Service

	mu    sync.Mutex // held during the download, so that there is only one
	index *index     // nil until a download has succeeded
}

// index holds the loaded package. It never changes.
type index struct {
	files   wheels.Shelf
	entries []Entry
	models  map[string][]catalogue.ID // required by each local template
	links   map[string]string         // of the Klein templates' models, by name
	skipped int

	forReferences string
}

// Listing answers GET /api/templates/official.
type Listing struct {
	Templates []Entry `json:"templates"`
	Skipped   int     `json:"skipped"` // entries that couldn't be read
	// ForReferences names the template to suggest for making an image from references, or is "".
	ForReferences string `json:"for_references"`
	// Starter names a small template for a first image on a personal computer's GPU, or is "".
	Starter string `json:"starter"`
}

// List returns the templates, and marks those that the workshop has the models for.
func (c *Catalogue) List(ctx context.Context) (Listing, error) {
	x, err := c.load(ctx)
	if err != nil {
		return Listing{}, err
	}
	workshop, err := c.Preview.Source.Workshop(ctx)
	if err != nil {
		return Listing{}, err
	}
	entries := append([]Entry{}, x.entries...)
	for i, e := range entries {
		models := x.models[e.Name]
		entries[i].Suggested = len(models) > 0 && !slices.ContainsFunc(models, func(id catalogue.ID) bool { return !workshop.Has(id) })
		if e.Name == referencesName {
			_, missing := kleinModels(workshop.Has)
			entries[i].Suggested = missing == 0
		}
	}
	return Listing{entries, x.skipped, x.forReferences, x.starter(workshop.Version)}, nil
}

// Choice answers POST /api/templates/official/preview.
type Choice struct {
	Preview  preview.Preview `json:"preview"`
	Workflow []byte          `json:"file"` // for POST /api/templates/add
}

// Describe returns a template's preview and its workflow.
func (c *Catalogue) Describe(ctx context.Context, name string) (out Choice, err error) {
	x, err := c.load(ctx)
	if err != nil {
		return out, err
	}
	i := slices.IndexFunc(x.entries, func(e Entry) bool { return e.Name == name })
	if i < 0 {
		return out, cluster.Errorf(cluster.NotFound, "The official catalogue has no template named %.80q.", name)
	}
	if out.Workflow, err = c.workflow(ctx, x, name); err != nil {
		return out, err
	}
	e := x.entries[i]
	out.Preview, err = c.Preview.Describe(ctx, out.Workflow, preview.Listed{MinVersion: e.MinVersion, Paid: e.Paid, Size: e.Size})
	return out, err
}

// Workflow is an official template with its content.
type Workflow struct {
	Entry
	Data []byte
}

// Loading returns the local templates that require a model whose file name matches, in List's order.
func (c *Catalogue) Loading(ctx context.Context, match func(model string) bool) (out []Workflow, err error) {
	x, err := c.load(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range x.entries {
		if slices.ContainsFunc(x.models[e.Name], func(id catalogue.ID) bool { return match(id.Name) }) {
			raw, _, err := x.files.Read(e.Name + ".json")
			if err != nil {
				return nil, fmt.Errorf("could not read the official template %s: %w", e.Name, err)
			}
			out = append(out, Workflow{e, raw})
		}
	}
	return out, nil
}

// load downloads and reads the package, unless that has succeeded before.
func (c *Catalogue) load(ctx context.Context) (*index, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index != nil {
		return c.index, nil
	}
	x := &index{models: map[string][]catalogue.ID{}, links: map[string]string{}}
	if err := x.files.Fill(ctx, c.Source, []wheels.Wheel{c.Wheel}); err != nil {
		c.Source.Logger.Warn("could not download the official template catalogue", "err", err)
		return nil, cluster.Errorf(cluster.Unavailable, "Couldn't download the official catalogue. Check that the server can reach the internet and has free disk space, then try again.")
	}
	if err := x.read(); err != nil {
		return nil, fmt.Errorf("could not read the official catalogue: %w", err)
	}
	c.index = x
	return x, nil
}

func (x *index) read() error {
	raw, _, err := x.files.Read("index.json")
	if err != nil {
		return err
	}
	entries, skipped, err := parseIndex(raw)
	x.entries = slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !x.readModels(e) })
	x.skipped = skipped + len(entries) - len(x.entries)
	x.addReferences()
	return err
}

// readModels records a local template's required models, and reports whether its workflow can be read.
func (x *index) readModels(e Entry) bool {
	raw, ok, err := x.files.Read(e.Name + ".json")
	if !ok || err != nil || e.Paid { // a paid one is never suggested, and parsing is slow
		return ok && err == nil
	}
	set, err := templates.Single(raw)
	if err != nil {
		return false
	}
	set.Loads(func(_ string, m templates.Model, _ string) {
		x.models[e.Name] = append(x.models[e.Name], catalogue.ID{Folder: m.Folder, Name: m.Name})
	})
	if strings.HasPrefix(e.Name, "image_flux2") {
		record := func(_ string, m templates.Model, link string) { x.links[m.Name] = cmp.Or(x.links[m.Name], link) }
		set.Loads(record)
		set.OptionalModels(record)
	}
	return true
}
