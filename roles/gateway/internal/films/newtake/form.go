package newtake

import (
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// listedTemplate is an entry of GET /workshop/new/templates.
type listedTemplate struct {
	File      string                `json:"file"`
	Title     string                `json:"title"`
	Thumbnail string                `json:"thumbnail"` // an address relative to the Film page
	Makes     string                `json:"makes"`
	Purpose   string                `json:"purpose"`
	GPUTime   int64                 `json:"gpu_ms"` // of a typical take; 0 if unknown
	Inputs    []templates.FieldKind `json:"inputs"` // the kind of each file that its form takes
	Roles     []templates.FieldRole `json:"roles"`  // of those that aren't optional
	Model     string                `json:"model"`
	Default   bool                  `json:"default"`
	Declined  string                `json:"declined"`
	Open      string                `json:"open"`

	HasThumbnail bool `json:"has_thumbnail"` // false while Thumbnail is a plain colour
	Paid         bool `json:"paid"`          // it calls a paid service

	ready bool
}

// rank orders templates: those that the Film page can run now come first, beginning with the default.
func (t listedTemplate) rank() int {
	switch {
	case t.Declined != "":
		return 3
	case !t.ready:
		return 2
	case !t.Default:
		return 1
	}
	return 0
}

// testTemplates are the built-in examples that check an installation. They take no prompt.
var testTemplates = []string{"blend_and_scale", "first_picture", "with_progress"}

// List is GET /workshop/new/templates. With tests=0, it omits testTemplates.
func (s *Service) List(c *web.Call) {
	list, omitTests := []listedTemplate{}, string(c.QueryArgs().Peek("tests")) == "0"
	for _, status := range s.Catalog.Statuses() {
		isTest := status.Source == templates.SourceExample && slices.Contains(testTemplates, status.Name)
		if status.Hidden || status.Empty || isTest && omitTests {
			continue
		}
		src := s.readTemplate(status)
		if src.declined == "" {
			src.addPromptInputs()
			src.addPaidTexts()
		}
		t := listedTemplate{
			File: status.Name + ".json", Title: status.Title, Makes: status.Makes, Inputs: []templates.FieldKind{}, Roles: []templates.FieldRole{},
			Thumbnail: "../api/workflow_templates/" + templates.Pack + "/" + url.PathEscape(status.Name) + ".jpg",
			Default:   status.Default, Declined: src.declined, Open: src.open, Paid: status.Paid, ready: status.Ready,
		}
		file := s.Catalog.Templates.Now().ByName[t.File]
		t.HasThumbnail = status.Thumbnail != "" || file != nil && file.Preview() != nil
		if t.Purpose = status.Purpose; src.declined == "" {
			t.GPUTime, t.Model = s.gpuTime(src, src.graph), src.graph.MainModel()
			src.markUnusedFiles()
		}
		for _, f := range src.allFields() {
			if !f.Kind.IsFile() || f.Unused || src.isOptionalFile(f) {
				continue
			}
			if t.Inputs = append(t.Inputs, f.Kind); !f.Optional {
				t.Roles = append(t.Roles, f.Role)
			}
		}
		list = append(list, t)
	}
	slices.SortStableFunc(list, func(a, b listedTemplate) int { return a.rank() - b.rank() })
	c.Answer(map[string]any{"templates": list})
}

// form is the response of Form.
type form struct {
	Title     string    `json:"title"`
	Fields    []field   `json:"fields"`
	Others    []field   `json:"others"`
	Offers    []field   `json:"offers,omitempty"` // the files that can be added
	Declined  string    `json:"declined"`
	Open      string    `json:"open"`
	Estimate  estimate  `json:"estimate"`
	Seeded    bool      `json:"seeded"`               // new seeds give different results
	FixedSeed bool      `json:"fixed_seed,omitempty"` // they replace one that a saved workflow fixes
	Timing    *timing   `json:"timing,omitempty"`
	Delivered delivered `json:"delivered"`
	Template  string    `json:"template,omitempty"` // the file that it is, or was made from
	Model     string    `json:"model,omitempty"`
	Makes     string    `json:"makes,omitempty"`
	Version   string    `json:"version,omitempty"`   // of a saved workflow
	FullSize  []Value   `json:"full_size,omitempty"` // by field, if the source has a draft's size

	TwoStage   bool        `json:"two_stage,omitempty"`   // it can make drafts
	NoDraft    string      `json:"no_draft,omitempty"`    // why it can't, if it makes video
	Draft      bool        `json:"draft,omitempty"`       // its take is one
	FullRender *fullRender `json:"full_render,omitempty"` // with in_full=1

	continuation
}

func (f *form) add(one field, main bool) {
	if main {
		f.Fields = append(f.Fields, one)
	} else {
		f.Others = append(f.Others, one)
	}
}

// Form is GET /workshop/new?template=FILE, ?take=ID or ?job=ID. With overnight=1, it lists what a take's final render can change.
func (s *Service) Form(c *web.Call) {
	var graph *workflow.Graph
	var full *fullRender
	src, err := s.load(c, string(c.QueryArgs().Peek("template")), string(c.QueryArgs().Peek("take")), string(c.QueryArgs().Peek("job")), false)
	if err == nil && src.declined == "" {
		graph, full, err = s.withQuery(c, src)
	}
	if err != nil {
		c.Fail(err)
		return
	}
	out := form{Title: src.title, Fields: []field{}, Others: []field{}, Declined: src.declined, Open: src.open, Version: src.version}
	if src.template != "" {
		out.Template = src.template + ".json"
	}
	switch {
	case src.declined != "":
	case src.isTake() && c.QueryArgs().GetBool("overnight"):
		if s.Submissions.PaidNode(&src.request) != "" {
			out.Declined = cluster.MessageOf(submit.ErrPaidNodes)
			break
		}
		out.Estimate = estimate{GPUTime: s.gpuTime(src, graph), Note: strings.Join(src.draft.Changed, " ")}
		for _, one := range src.settings() {
			out.add(src.settingField(one), one.Main)
		}
	default:
		seeds := src.seedGroups()
		out.Estimate, out.Seeded, out.FixedSeed = s.estimate(c, src, graph), len(seeds) > 0, src.replacesFixedSeed(seeds)
		out.Timing, out.Delivered = src.timing(), s.delivered(c, src, graph)
		_, noDraft := s.cutDraft(src.request)
		out.TwoStage, out.Draft, out.FullRender = noDraft == nil, src.isFirstStage(), full
		out.Model, out.Makes, out.continuation = graph.MainModel(), makes(graph), s.continuationOf(c, src)
		if noDraft != nil && out.Makes == templates.MakesVideo {
			out.NoDraft = cluster.MessageOf(noDraft)
		}
		for _, v := range src.reportedFullSize() {
			if f, ok := src.find(v.Node, v.Widget); ok {
				out.FullSize = append(out.FullSize, Value{f.Node, f.Widget, v.Value})
			}
		}
		src.markListed(classroom.FindListing(s.Catalog.Listings(), src.template).Settings)
		for i, f := range src.allFields() {
			if f.Role == templates.RoleImageSwitch || src.isOptionalFile(f) {
				continue // A switch follows its image.
			}
			missing := s.lacksFile(c.User, f, f.Value)
			if missing {
				f.Value, f.Optional = "", false
			}
			out.add(f, missing || i < len(src.fields))
		}
		s.addOptionalFiles(c.User, src, &out)
	}
	c.Answer(out)
}

// makes returns the most important kind of media that a prompt saves, or "".
func makes(g *workflow.Graph) string {
	for _, kind := range templates.MediaKinds() {
		if slices.ContainsFunc(g.Nodes, func(n *workflow.Node) bool { return templates.SavedMedia(n.ClassType) == kind }) {
			return kind
		}
	}
	return ""
}

// markUnusedFiles marks the file fields whose nodes ComfyUI would not run.
func (src *source) markUnusedFiles() {
	var outputs []string
	for _, n := range src.graph.Nodes {
		if class, known := src.info.Class(n.ClassType); !known || class.OutputNode {
			outputs = append(outputs, n.ID)
		}
	}
	used := src.graph.Usage(outputs...).Nodes
	for _, list := range [][]field{src.fields, src.others} {
		for i := range list {
			list[i].Unused = list[i].Kind.IsFile() && !list[i].Optional && !slices.ContainsFunc(list[i].Targets, func(t saved.Target) bool { return used[t.Node] })
		}
	}
}

// lacksFile reports whether a field needs a file, and value isn't one of the user's. Node packs spell an
// optional file that isn't used "None".
func (s *Service) lacksFile(user cluster.User, f field, value string) bool {
	if !f.Kind.IsFile() || f.Unused || f.Optional && value == "" || value == f.Value && strings.EqualFold(value, "none") {
		return false
	}
	_, owned := s.Media.UserFile(user, value)
	return !owned
}

// Settings returns the body of GET /workshop/takes/{take}/settings: what an overnight render can change.
func (s *Service) Settings(c *web.Call, take string) (any, error) {
	src, err := s.loadTake(c, take)
	if err != nil {
		return nil, err
	}
	if s.Submissions.PaidNode(&src.request) != "" {
		return nil, submit.ErrPaidNodes
	}
	return map[string]any{"settings": src.settings()}, nil
}
