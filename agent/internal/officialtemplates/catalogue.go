// Package officialtemplates lists ComfyUI's official templates for the instructor. On first use it downloads
// the package that the workshop's ComfyUI requires, without the media, or else the one that this release pins. It
// suggests the templates that need no further model.
package officialtemplates

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Catalogue serves the official templates. It is safe for concurrent use.
type Catalogue struct {
	Source  wheels.Source
	Wheel   wheels.Wheel // the fallback
	Preview *preview.Service

	mu      sync.Mutex // held during the download, so that there is only one
	index   *index     // nil until a download has succeeded
	release string     // the last one that the workshop required
	triedAt time.Time  // when its download was last attempted
}

const (
	// releaseTimeout limits the wait for the required release, so that a server without internet access gets the fallback.
	releaseTimeout = 40 * time.Second
	retryAfter     = 10 * time.Minute
)

// index holds the loaded package. It never changes.
type index struct {
	release string // "" for the fallback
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
	// Fallback reports that the catalogue for the workshop's ComfyUI couldn't be had, so this is the agent's own.
	Fallback bool `json:"fallback"`
}

// List returns the templates, and marks those that the workshop has the models for.
func (c *Catalogue) List(ctx context.Context) (Listing, error) {
	x, workshop, err := c.load(ctx)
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
	return Listing{entries, x.skipped, x.forReferences, x.starter(workshop.Version), x.release == "" && workshop.Templates != ""}, nil
}

// Choice answers POST /api/templates/official/preview.
type Choice struct {
	Preview  preview.Preview `json:"preview"`
	Workflow []byte          `json:"file"` // for POST /api/templates/add
}

// Describe returns a template's preview and its workflow.
func (c *Catalogue) Describe(ctx context.Context, name string) (out Choice, err error) {
	x, workshop, err := c.load(ctx)
	if err != nil {
		return out, err
	}
	i := slices.IndexFunc(x.entries, func(e Entry) bool { return e.Name == name })
	if i < 0 {
		return out, cluster.Errorf(cluster.NotFound, "The official catalogue has no template named %.80q.", name)
	}
	if out.Workflow, err = x.workflow(name, workshop); err != nil {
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
	x, _, err := c.load(ctx)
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

// load returns the workshop and its catalogue, which it downloads if the required release has changed.
func (c *Catalogue) load(ctx context.Context) (*index, preview.Workshop, error) {
	workshop, err := c.Preview.Source.Workshop(ctx)
	if err != nil {
		return nil, workshop, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if release := workshop.Templates; release != "" && (c.index == nil || c.index.release != release) {
		c.follow(ctx, release)
	}
	if c.index == nil {
		if c.index, err = c.open(ctx, c.Wheel, ""); err != nil {
			c.Source.Logger.Warn("could not load the official template catalogue", "err", err)
			return nil, workshop, cluster.Errorf(cluster.Unavailable, "Couldn't download the official catalogue. Check that the server can reach the internet and has free disk space, then try again.")
		}
	}
	return c.index, workshop, nil
}

// follow switches to a release's catalogue. If that fails, it drops any other release's.
func (c *Catalogue) follow(ctx context.Context, release string) {
	if c.index != nil && release == c.release && time.Since(c.triedAt) < retryAfter {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	var x *index
	wheel, err := c.Source.WorkflowsOf(ctx, release)
	if err == nil {
		x, err = c.open(ctx, wheel, release)
	}
	if err != nil {
		c.Source.Logger.Warn("could not load the template catalogue that ComfyUI requires; using the agent's own", "err", err)
	}
	if err == nil || c.index != nil && c.index.release != "" {
		c.index = x
	}
	if !errors.Is(ctx.Err(), context.Canceled) { // A closed page is no reason to wait.
		c.release, c.triedAt = release, time.Now()
	}
}

func (c *Catalogue) open(ctx context.Context, wheel wheels.Wheel, release string) (*index, error) {
	x := &index{release: release, models: map[string][]catalogue.ID{}, links: map[string]string{}}
	if err := x.files.Fill(ctx, c.Source, []wheels.Wheel{wheel}); err != nil {
		return nil, err
	}
	if err := x.read(); err != nil {
		return nil, fmt.Errorf("read %s: %w", wheel.Name(), err)
	}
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
	if len(x.entries) == 0 {
		return cmp.Or(err, errors.New("it has no usable template"))
	}
	for i, e := range x.entries {
		x.entries[i].NotInEU = slices.ContainsFunc(x.models[e.Name], func(id catalogue.ID) bool {
			return (&catalogue.Model{ID: id}).KnownLicence().NotInEU
		})
	}
	x.addReferences()
	return nil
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
