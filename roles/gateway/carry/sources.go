package carry

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"html/template"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

const sourcesFile = "Sources.html"

// Limits of the Sources page, which says where it has reached one.
const (
	maxTracedTakes = 500
	maxSourceText  = 4000 // bytes of one prompt
	maxSourceItems = 8    // entries in one list about a take
)

//go:embed sources.html
var sourcesText string

var sourcesPage = template.Must(template.New("sources").Parse(sourcesText))

// shotSources is one shot of the timeline.
type shotSources struct {
	Name, Timecode, Range string
	File                  string // in the ZIP; "" for a gap
	Upload, Card          bool
	Maker                 string        // if the upload is a copy of a shared take
	Frame                 *origin       // if the upload is an extracted frame
	Above                 *tracedTake   // its take, if an earlier shot describes it
	Takes                 []*tracedTake // its take and those that it came from, where they first appear
}

// tracedTake says how one take was made.
type tracedTake struct {
	Number     int    // on the page
	Shot       string // the heading under which it appears
	Name, Made string
	Known      bool // its job's record was read
	Facts      workflow.Facts
	Models     []modelLicence
	From       []origin
	MoreInputs int
	services
}

type modelLicence struct{ Name, Licence, Link string }

// origin is a file that a take loaded.
type origin struct {
	Label, Remark string
	Take          *tracedTake
}

// tracer follows the takes of one timeline back to their sources.
type tracer struct {
	*Carrier
	call      *web.Call
	catalogue *catalogue.Table
	takes     map[string]*takes.Take
	names     map[string]string
	sourcesOf func(context.Context, takes.Take) []lineage.Source

	traced map[string]*tracedTake // each take is described once, which also ends cycles
	order  []*tracedTake
}

// sources writes the Sources page. It has no notes, comments or current time.
func (k *Carrier) sources(ctx context.Context, c *web.Call, t *timeline, all []takes.Take, names map[string]string) []byte {
	tr := tracer{
		Carrier: k, call: c, catalogue: k.cfg.Catalogue(), names: names, sourcesOf: k.cfg.Takes.Sources(c, all),
		takes: map[string]*takes.Take{}, traced: map[string]*tracedTake{},
	}
	for i := range all {
		tr.takes[all[i].ID] = &all[i]
	}
	uploadSource := k.cfg.Takes.UploadSource(c, all)
	base := max(1, int64(math.Round(t.rate.Float())))
	shots := make([]shotSources, len(t.events))
	for i := range t.events {
		e := &t.events[i]
		s, named := &shots[i], e.Clip
		named.Name = cmp.Or(names[e.Take], e.Name)
		*s = shotSources{
			Name: named.Label(), File: e.at.Path, Upload: e.Upload != "", Card: e.IsTitleCard(), Above: tr.traced[e.Take],
			Timecode: timecode(startHour*3600*base+e.Start, base).String(), Range: fmt.Sprintf("frames %d to %d", e.In+1, e.Out),
		}
		if e.Still {
			s.Range = "still"
		}
		if e.Gap {
			continue
		}
		first := len(tr.order)
		if !s.Upload {
			tr.trace(ctx, e.Take, s.Name)
		} else if source := uploadSource(e.File); source.Kind == lineage.KindFrame {
			frame := tr.origin(ctx, source, s.Name)
			s.Frame = &frame
		} else {
			s.Maker = source.Maker
		}
		s.Takes = tr.order[first:]
	}
	var soundtrack lineage.Source
	if t.soundtrack != nil {
		soundtrack = uploadSource(t.soundtrack.File)
	}
	models := map[modelLicence]bool{}
	var paid []*tracedTake
	for _, take := range tr.order {
		for _, m := range take.Models {
			models[m] = true
		}
		if len(take.Paid) > 0 {
			paid = append(paid, take)
		}
	}
	var b bytes.Buffer
	if err := sourcesPage.Execute(&b, map[string]any{
		"Title": t.title, "Rate": formatRate(t.rate.Float()), "Shots": shots, "Paid": paid, "Soundtrack": soundtrack,
		"Models": slices.SortedFunc(maps.Keys(models), func(a, b modelLicence) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Licence, b.Licence), cmp.Compare(a.Link, b.Link))
		}),
	}); err != nil {
		panic(err) // the template and its data are ours
	}
	return b.Bytes()
}

// trace describes a take and its sources. It returns nil for an unknown ID, or past the limit.
func (tr *tracer) trace(ctx context.Context, id, shot string) *tracedTake {
	take := tr.takes[id]
	if take == nil || tr.traced[id] != nil || len(tr.order) == maxTracedTakes || ctx.Err() != nil {
		return tr.traced[id]
	}
	t := &tracedTake{
		Number: len(tr.order) + 1, Shot: shot, Name: cmp.Or(tr.names[id], take.File.Place.Name), Facts: tr.cfg.Takes.Facts(tr.call.Life, *take),
		Made: tr.call.TimeZone.Or(time.UTC).Stamp(time.UnixMilli(take.File.Created), "2 January 2006, 15:04"),
	}
	tr.traced[id], tr.order = t, append(tr.order, t)
	t.Facts.Prompt, t.Facts.Negative, t.Facts.OtherPrompts = excerpt(t.Facts.Prompt), excerpt(t.Facts.Negative), excerpts(t.Facts.OtherPrompts)

	labels := map[string]string{} // of its input files, by their names in the workflow
	for _, source := range tr.sourcesOf(tr.call.Life, *take) {
		o := tr.origin(ctx, source, shot)
		t.From, labels[source.Value] = append(t.From, o), o.Label
	}
	if take.History == "" {
		return t
	}
	entry, err := tr.cfg.Entry(ctx, take.History)
	if err != nil {
		return t
	}
	entry = stages.WholeEntry(entry)
	g, err := workflow.ParseGraph(entry.Prompt.Prompt)
	if err != nil {
		return t
	}
	var info *workflow.ObjectInfo
	if tr.cfg.Known != nil {
		info = tr.cfg.Known.Info()
	}
	t.Known, t.services = true, servicesOf(g, &entry, info, labels)
	t.Models = tr.licences(g, &entry, sequence.NodeOf(take.File.Item))
	loaded := len(entry.Used.Inputs)
	if _, start := stages.WithoutStart(comfy.PromptRequest{Prompt: entry.Prompt.Prompt}); start.Image != "" && labels[start.Image] == "" {
		loaded-- // Its lead-in is listed as that frame.
	}
	t.MoreInputs = max(0, loaded-len(t.From))
	return t
}

func (tr *tracer) origin(ctx context.Context, s lineage.Source, shot string) origin {
	o := origin{Label: cmp.Or(tr.names[s.Take], s.Label)}
	if s.Upload != "" {
		o.Label = "the upload " + s.Upload
	}
	if s.Kind == lineage.KindFrame {
		o.Label = fmt.Sprintf("frame %d of %s", s.Frame+1, o.Label)
	}
	if s.Reference != "" {
		o.Label = fmt.Sprintf("the reference “%s” (%s)", s.Reference, o.Label)
	}
	switch {
	case s.Maker != "":
		o.Remark = "Made and shared by " + s.Maker + "."
	case s.Deleted:
		o.Remark = "Since deleted or replaced. Its origin is unknown."
	case s.Upload != "":
		o.Remark = "Its origin and licence are unknown."
	default:
		if o.Take = tr.trace(ctx, s.Take, shot); o.Take == nil {
			o.Remark = "Not traced on this page. Its origin is unknown."
		}
	}
	return o
}

// licences lists the models that feed an output node. The catalogue describes today's files, so the
// licence of one that has been replaced is unknown.
func (tr *tracer) licences(g *workflow.Graph, entry *comfy.HistoryEntry, node string) (out []modelLicence) {
	outputs := entry.Prompt.Outputs
	if _, ok := g.Node(node); ok {
		outputs = []string{node}
	}
	replaced := map[string]bool{}
	if tr.cfg.Known != nil {
		names := slices.Collect(maps.Keys(entry.Used.Models))
		for i, now := range tr.cfg.Known.Prints(names) {
			if was := entry.Used.Models[names[i]]; was != "" && now != "" && !capabilities.SameModel(was, now) {
				replaced[path.Base(names[i])] = true
			}
		}
	}
	for _, name := range g.LoadedModels(upstream(g, outputs...)) {
		model := tr.catalogue.Loaded(tr.call.User, name)
		licence := model.KnownLicence()
		if replaced[path.Base(name)] {
			licence = catalogue.Licence{Name: "unknown (the file has since been replaced)"}
		}
		out = append(out, modelLicence{excerpt(name), cmp.Or(licence.Name, "unknown"), licence.Link})
	}
	return out
}

// upstream returns the given nodes and all that feed them.
func upstream(g *workflow.Graph, ids ...string) []*workflow.Node {
	used := g.Usage(ids...).Nodes
	return slices.DeleteFunc(slices.Clone(g.Nodes), func(n *workflow.Node) bool { return !used[n.ID] })
}

func excerpt(text string) string {
	if len(text) <= maxSourceText {
		return strings.Clone(text)
	}
	return cluster.Clip(text, maxSourceText) + "… (shortened)"
}

func excerpts(texts []string) (out []string) {
	for i, text := range texts {
		if i == maxSourceItems {
			return append(out, fmt.Sprintf("and %d more", len(texts)-i))
		}
		out = append(out, excerpt(text))
	}
	return out
}
