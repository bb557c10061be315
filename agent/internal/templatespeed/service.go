// Package templatespeed compares the sampling work of templates, and finds the distilled counterpart
// of a slow one. It needs no GPU, changes no template, and reports nothing where it isn't certain.
package templatespeed

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/officialtemplates"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// catalogueTimeout bounds the first download of the catalogue, which a preview waits for.
const catalogueTimeout = 20 * time.Second

// Template is one of the workshop's templates.
type Template struct {
	Name, Title string
	Version     cluster.Ref
	Hidden      bool
	Workflow    []byte
}

// Service answers the dashboard. It is safe for concurrent use.
type Service struct {
	Workshop Workshop
	Official Catalogue // only asked about a template that may be slow
}

// Workshop lists the templates in the instructor's order, and the rehearsals' timings.
type Workshop interface {
	Templates() ([]Template, []operations.Timing)
}

// Catalogue is implemented by [officialtemplates.Catalogue].
type Catalogue interface {
	Loading(ctx context.Context, match func(model string) bool) ([]officialtemplates.Workflow, error)
}

// Speed describes one workflow. Unknown figures are omitted.
type Speed struct {
	Name   string `json:"name,omitempty"`
	Steps  int64  `json:"steps,omitempty"`
	Passes int64  `json:"passes,omitempty"` // see workflow.Sampling
	// WarmMillis and GPU are from the latest rehearsal of this version; see operations.Timing.Warm.
	WarmMillis int64  `json:"warm_millis,omitempty"`
	GPU        string `json:"gpu,omitempty"`

	Faster *Counterpart `json:"faster,omitempty"`
}

// Counterpart does the same task as a slow workflow with a distilled model.
type Counterpart struct {
	Source Source `json:"source"`
	Name   string `json:"name,omitempty"` // of a template in the workshop or the catalogue
	Title  string `json:"title,omitempty"`
	Passes int64  `json:"passes"`
	// Workflow is for POST /api/templates/add. It is omitted for a template that the workshop has.
	Workflow []byte `json:"file,omitempty"`
}

// Source says where a counterpart was found.
type Source string

// The sources, in order of preference.
const (
	InWorkshop      Source = "workshop"
	InWorkflow      Source = "workflow" // as a disabled branch or a switch
	InCatalogue     Source = "catalogue"
	InCatalogueCopy Source = "catalogue-copy" // as a disabled branch or a switch of an official template
)

// Listing answers GET /api/templates/speed.
type Listing struct {
	Templates []Speed `json:"templates"`
}

// Operations returns those that describe how fast templates are.
func (s *Service) Operations() api.Table {
	list := func(ctx context.Context) (Listing, error) { return s.List(ctx), nil }
	describe := func(ctx context.Context, in api.Workflow) (Speed, error) {
		raw, err := in.Bytes()
		if err != nil {
			return Speed{}, err
		}
		return s.Describe(ctx, raw), nil
	}
	return api.Table{
		api.Op("templates.list-speeds", "GET /api/templates/speed", api.Templates, api.Get(list), "Get each template's steps, passes and faster version."),
		api.Op("templates.preview-speed", "POST /api/templates/speed", api.Templates, api.JSON(describe), "Get the same for a workflow."),
	}
}

// List describes the workshop's templates. Hidden ones are offered no counterpart.
func (s *Service) List(ctx context.Context) Listing {
	all, timings := s.Workshop.Templates()
	f, out := s.newFinder(all), Listing{Templates: []Speed{}}
	for i, t := range all {
		p := f.profiles[i]
		speed := Speed{Name: t.Name, Steps: p.Steps, Passes: p.Passes}
		for _, timing := range timings {
			if timing.Template == t.Name && timing.Version == t.Version && timing.Warm() > 0 {
				speed.WarmMillis, speed.GPU = timing.Warm(), timing.Device
			}
		}
		if !t.Hidden {
			speed.Faster = f.counterpart(ctx, t.Workflow, p)
		}
		out.Templates = append(out.Templates, speed)
	}
	return out
}

// Describe describes a saved workflow that isn't a template yet.
func (s *Service) Describe(ctx context.Context, raw []byte) Speed {
	raw, _ = saved.Repair(raw)
	p := profileOf(raw)
	speed := Speed{Steps: p.Steps, Passes: p.Passes}
	if p.maybeSlow() {
		all, _ := s.Workshop.Templates()
		speed.Faster = s.newFinder(all).counterpart(ctx, raw, p)
	}
	return speed
}

// finder holds the state of one request.
type finder struct {
	*Service
	templates []Template
	profiles  []profile // of templates
	offline   bool      // the catalogue couldn't be downloaded
}

func (s *Service) newFinder(all []Template) *finder {
	f := &finder{Service: s, templates: all}
	for _, t := range all {
		f.profiles = append(f.profiles, profileOf(t.Workflow))
	}
	return f
}

func (f *finder) counterpart(ctx context.Context, raw []byte, p profile) *Counterpart {
	if !p.maybeSlow() {
		return nil
	}
	for _, hidden := range []bool{false, true} {
		for i, t := range f.templates {
			if t.Hidden == hidden && p.isCounterpart(f.profiles[i]) {
				return &Counterpart{Source: InWorkshop, Name: t.Name, Title: t.Title, Passes: f.profiles[i].Passes}
			}
		}
	}
	if variant, fast := p.fasterVariant(raw); variant != nil {
		return &Counterpart{Source: InWorkflow, Passes: fast.Passes, Workflow: variant}
	}
	return f.officialCounterpart(ctx, p)
}

// officialCounterpart prefers models of the same precision, and then the catalogue's order.
func (f *finder) officialCounterpart(ctx context.Context, p profile) (best *Counterpart) {
	if f.offline {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catalogueTimeout)
	defer cancel()
	related, err := f.Official.Loading(ctx, func(model string) bool {
		family, _, _ := splitModelName(model)
		return slices.Contains(strings.Split(p.family, ";"), family)
	})
	f.offline = err != nil // The catalogue has logged why, and the step counts are still useful.
	for _, official := range related {
		raw, _ := saved.Repair(official.Data)
		found := &Counterpart{Source: InCatalogue, Name: official.Name, Title: official.Title, Workflow: official.Data}
		fast := profileOf(raw)
		if !p.isCounterpart(fast) {
			found.Source = InCatalogueCopy
			if found.Workflow, fast = p.fasterVariant(raw); found.Workflow == nil {
				continue
			}
		}
		if found.Passes = fast.Passes; fast.precision == p.precision {
			return found
		} else if best == nil {
			best = found
		}
	}
	return best
}
