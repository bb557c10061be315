package preview

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const (
	hubTimeout      = 8 * time.Second // for all the models of one preview
	parallelLookups = 8
	maxLookups      = 32 // per preview; real workflows have far fewer models
)

// State says whether adding a template would download one of its models.
type State string

// The states of a model.
const (
	Present    State = "present" // a GPU machine has it
	InLibrary  State = "listed"  // it will be downloaded anyway
	ToDownload State = "download"
	NoLink     State = "no_link"
)

// Model describes a file that the workflow loads.
type Model struct {
	Folder   string `json:"folder"`
	Name     string `json:"name"`
	Optional bool   `json:"optional"` // only bypassed or muted nodes load it
	State    State  `json:"state"`
	Size     int64  `json:"size"`     // 0 if unknown
	Gated    bool   `json:"gated"`    // downloading it requires an account or an accepted licence
	Conflict bool   `json:"conflict"` // the workshop has a different file with this name
	Problem  string `json:"problem"`  // why its link doesn't work, or ""

	licence catalogue.Licence
}

// Licence groups the models that are published on one page. Name is "" if the licence is unknown.
type Licence struct {
	catalogue.Licence
	Models     []string `json:"models"`
	Restricted bool     `json:"restricted"` // its name suggests that it restricts commercial use
	Notice     string   `json:"notice,omitempty"`
}

var fp8Name = regexp.MustCompile(`(?i)fp8|e4m3|e5m2`)

// IsFP8 reports whether a model's file name says that it has 8-bit floating-point weights.
func IsFP8(name string) bool { return fp8Name.MatchString(name) }

// Has reports whether using a model would cause no further download.
func (w Workshop) Has(id catalogue.ID) bool { return w.state(id) != "" }

// state returns Present, InLibrary or "".
func (w Workshop) state(id catalogue.ID) State {
	for folder, names := range w.Models {
		if workflow.ModelKind(folder) == id.Folder && slices.ContainsFunc(names, func(name string) bool { return workflow.SlashedName(name) == id.Name }) {
			return Present
		}
	}
	row := w.Library.Model(id)
	for _, h := range w.Library.Holdings() {
		if held, ok := h.Copy(id); ok && row.Judge(held) == "" {
			return Present
		}
	}
	if (row.Wanted != 0 || row.Kept || len(row.RequiredBy()) > 0) && !row.NeedsLink(w.Library.Holdings()) {
		return InLibrary
	}
	return ""
}

// link is where a workflow says that a model is.
type link struct {
	templates.Source
	inNote bool
}

func (s *Service) describeModels(ctx context.Context, set *templates.Set, w Workshop) []Model {
	links := map[templates.Model]link{}
	set.NotedLinks(func(m templates.Model, page string) { links[m] = link{templates.Source{Link: page}, true} })
	all := []Model{}
	collect := func(optional bool) func(string, templates.Model, string) {
		return func(template string, m templates.Model, _ string) {
			all = append(all, Model{Folder: m.Folder, Name: m.Name, Optional: optional})
			sources := set.Sources(template, m)
			if i := slices.IndexFunc(sources, func(s templates.Source) bool { return s.Link != "" }); i >= 0 {
				links[m] = link{Source: sources[i]}
			}
		}
	}
	set.Loads(collect(false))
	set.OptionalModels(collect(true))

	ctx, cancel := context.WithTimeout(ctx, hubTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(parallelLookups)
	for i := range all {
		group.Go(func() error {
			s.describeModel(ctx, &all[i], links[templates.Model{Folder: all[i].Folder, Name: all[i].Name}], w, i < maxLookups)
			return nil
		})
	}
	_ = group.Wait() // a failed lookup is part of its model's description
	return all
}

func (s *Service) describeModel(ctx context.Context, m *Model, from link, w Workshop, mayAsk bool) {
	id := catalogue.ID{Folder: m.Folder, Name: m.Name}
	row := w.Library.Model(id)
	m.Name, m.State = cluster.Plain(m.Name, 200), w.state(id)
	file, _ := hub.Clean(from.Link) // an unusable link counts as none
	if file == "" || from.inNote && row.Link != "" {
		file, from.inNote = row.Link, false
	}
	if id.Check() != nil { // such a name is never downloaded
		file = ""
	}
	var facts catalogue.Facts
	var err error
	switch {
	case file == row.Link && row.Size > 0:
		facts = row.Facts
	case file != "" && mayAsk:
		file, facts, err = s.Source.Inspect(ctx, id, file, from.inNote)
	}
	m.Size, m.licence = facts.Size, facts.Licence
	switch {
	case m.State != "":
		row.Sources = append(slices.Clone(row.Sources), catalogue.Source{Template: templates.SingleName, Link: file, Declared: from.SHA256, Size: facts.Size, Found: facts.SHA256, NeedsProof: true})
		m.Conflict = file != "" && row.Conflict(nil).Kind != catalogue.NoConflict
		m.Size, m.licence = cmp.Or(row.Size, m.Size), cmp.Or(m.licence, row.Licence)
	case file == "":
		m.State = NoLink
	default:
		m.State = ToDownload
	}
	m.Gated = m.State != Present && (m.licence.Gated || errors.Is(err, catalogue.Gated))
	if trouble := catalogue.TroubleOf(err); m.State == ToDownload && err != nil && trouble != catalogue.Gated {
		m.Problem = trouble.Error()
	}
}

// licencesOf lists the licences of the required models. Only https links are kept.
func licencesOf(models []Model) []Licence {
	all := []Licence{}
	for _, m := range models {
		if m.Optional {
			continue
		}
		row := catalogue.Model{ID: catalogue.ID{Folder: m.Folder, Name: m.Name}, Facts: catalogue.Facts{Licence: m.licence}}
		m.licence = row.KnownLicence()
		if !strings.HasPrefix(m.licence.Link, "https://") {
			m.licence.Link = ""
		}
		if m.licence.Name == "other" || m.licence.Name == "unknown" { // Hugging Face's values for an unnamed licence
			m.licence.Name = ""
		}
		if i := slices.IndexFunc(all, func(l Licence) bool { return l.Licence == m.licence }); i >= 0 {
			all[i].Models = append(all[i].Models, m.Name)
		} else {
			all = append(all, Licence{Licence: m.licence, Models: []string{m.Name}, Restricted: m.licence.NonCommercial(), Notice: row.LicenceNotice()})
		}
	}
	return all
}
