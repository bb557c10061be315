package newtake

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	takerows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// maxCanvasRuns is how many of a user's jobs are compared with a saved workflow.
const maxCanvasRuns = 200

// CanvasRun identifies the workflow of a job from the canvas. It is zero for a program's job, whose prompt may
// differ from its workflow.
type CanvasRun struct {
	version  string // see runVersionOf
	checksum uint32 // see shots.Hint
}

// lastCanvasRun returns what the caller's canvas last sent for a saved workflow as it is now, or nil.
func (s *Service) lastCanvasRun(c *web.Call, src *source, raw []byte) *takes.Draft {
	sum := userdata.Checksum(raw)
	doc, _ := savedfile.Parse(raw)
	for _, j := range s.jobsNotFromFilm(c.User) {
		run, _ := s.CanvasRuns.Load(cmp.Or(j.History, templates.Checksum(j.Body)), func() (run CanvasRun, size int, _ error) {
			entry, err := s.Submissions.History.Entry(redact.Unfiltered(c), &j)
			if hint := shots.HintOf(entry.Prompt.ExtraData); hint.Name != "" {
				run = CanvasRun{runVersionOf(comfy.Workflow(entry.Prompt.ExtraData)), hint.Checksum}
			}
			return run, 0, err
		})
		if run.version == "" || run.version != src.runVersion && run.checksum != sum {
			continue
		}
		entry, readErr := s.Submissions.History.Entry(c, &j)
		entry = stages.WholeEntry(entry) // Run again may have queued a draft.
		g, err := workflow.ParseGraph(entry.Prompt.Prompt)
		if readErr == nil && err == nil && templates.Unfit(g, src.info) == "" && !lacksOutput(g, doc, src.info) {
			extra := withWorkflow(nil, comfy.Workflow(entry.Prompt.ExtraData))
			run := &takes.Draft{Graph: g, Request: comfy.PromptRequest{Prompt: entry.Prompt.Prompt, ExtraData: extra.Bytes()}}
			run.Defaults, run.Changed = submit.UseDefaults(s.Known, &run.Request, g)
			return run
		}
	}
	return nil
}

// lacksOutput reports whether a prompt is only part of a workflow, as when a node pack queues one group.
func lacksOutput(g *workflow.Graph, doc *savedfile.Document, info *workflow.ObjectInfo) bool {
	return slices.ContainsFunc(doc.Nodes, func(n savedfile.Node) bool {
		class, known := info.Class(n.Type)
		_, sent := g.Node(string(n.ID))
		return known && class.OutputNode && !n.Disabled() && !sent
	})
}

// jobsNotFromFilm returns the newest first. It includes the jobs of takes, which outlast the history.
func (s *Service) jobsNotFromFilm(u cluster.User) []jobs.Job {
	found := map[string]jobs.Job{}
	add := func(id string, p jobs.Provenance, j jobs.Job) {
		if p.Batch == "" && p.FinalOf == "" && (j.History != "" || len(j.Body) > 0) {
			found[id] = j
		}
	}
	s.Tables.Takes(func(t *takerows.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) {
			row, _ := t.Take(u, f.Place.Path())
			add(f.Prompt, row.Provenance, jobs.Job{History: row.History, Created: f.Created, State: jobs.Done})
		})
	})
	s.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Ended(u) {
			add(j.ID.Prompt, j.Recipe.Provenance, *j)
		}
		for _, j := range t.Open(u) {
			add(j.ID.Prompt, j.Recipe.Provenance, j)
		}
	})
	list := slices.SortedFunc(maps.Values(found), func(a, b jobs.Job) int { return cmp.Compare(b.Created, a.Created) })
	return list[:min(len(list), maxCanvasRuns)]
}

// versionOf identifies what a workflow does, or returns "" if raw isn't one. It ignores the layout, previews and
// random seeds. Takes store it, so its rules must not change.
func versionOf(raw []byte) string { return digestOf(raw, false) }

// runVersionOf is like versionOf, but ignores seeds in every mode, so that it is the same before and after a run.
func runVersionOf(raw []byte) string { return digestOf(raw, true) }

func digestOf(raw []byte, anySeed bool) string {
	if widgets.TooComplex(raw) {
		return ""
	}
	doc, _ := savedfile.Parse(raw) // The conversion reports members of the wrong type.
	if len(doc.Nodes) == 0 || !json.Valid(raw) {
		return ""
	}
	if bytes.Contains(raw, []byte("Everywhere")) || bytes.Contains(raw, []byte(`"groupNodes"`)) {
		return string(templates.Checksum(raw)[:16]) // Its links also depend on positions, colours or extra.
	}
	var lines []string
	seeds := seedTrace{doc, map[*savedfile.Graph]bool{}, map[*savedfile.Node]bool{}, map[subgraphField]bool{}}
	for i, g := range doc.Graphs {
		scope := g.ID
		if i == 0 {
			scope = "" // Save As changes it.
		}
		add := func(parts ...any) { lines = append(lines, fmt.Sprint(scope, string(rawjson.Encode(parts)))) }
		for slot, in := range g.Inputs {
			add(slot, in.Name)
		}
		for _, l := range g.Links {
			if l.To == savedfile.Outlet {
				add(l.From, l.FromSlot, l.ToSlot)
			}
		}
		if anySeed {
			seeds.trace(g)
		}
		for i := range g.Nodes {
			n := &g.Nodes[i]
			add(n.ID, n.Type, n.Title, n.Mode, seeds.stableValues(n, raw[n.Start:n.End], anySeed))
			for _, in := range n.Inputs {
				if l := g.Link(in.Link); l != nil {
					add(n.ID, in.Name, l.From, l.FromSlot)
				}
			}
		}
	}
	slices.Sort(lines)
	return string(templates.Checksum([]byte(strings.Join(lines, "\n")))[:16])
}

// seedTrace follows the links into a workflow's seeds.
type seedTrace struct {
	doc    *savedfile.Document
	traced map[*savedfile.Graph]bool
	nodes  map[*savedfile.Node]bool // those that supply a seed, or keep a copy of a linked one
	fields map[subgraphField]bool
}

type subgraphField struct {
	subgraph *savedfile.Graph
	name     string
}

func (t seedTrace) trace(g *savedfile.Graph) {
	if g == nil || t.traced[g] {
		return
	}
	t.traced[g] = true
	var pending []savedfile.Scalar
	for i := range g.Nodes {
		n := &g.Nodes[i]
		subgraph := t.doc.Subgraphs[n.Type]
		t.trace(subgraph)
		for _, in := range n.Inputs {
			if in.Link != "" && (workflow.IsSeed(in.Name) || t.fields[subgraphField{subgraph, in.Name}]) {
				t.nodes[n], pending = true, append(pending, in.Link)
			}
		}
	}
	for seen := map[*savedfile.Link]bool{nil: true}; len(pending) > 0; pending = pending[1:] {
		l := g.Link(pending[0])
		if seen[l] {
			continue
		}
		seen[l] = true
		if slot := l.FromSlot.Index(); l.From == savedfile.Inlet && slot < len(g.Inputs) {
			t.fields[subgraphField{g, g.Inputs[slot].Name}] = true
		} else if from := g.Node(l.From); from != nil {
			t.nodes[from] = true
			for _, in := range from.Inputs {
				pending = append(pending, in.Link)
			}
		}
	}
}

// stableValues returns a node's properties and widget values, without those that a run changes.
func (t seedTrace) stableValues(n *savedfile.Node, raw []byte, anySeed bool) any {
	var node struct {
		Properties any
		Values     any `json:"widgets_values"`
		Named      any `json:"widgets_values_named"`
	}
	if json.Unmarshal(raw, &node) != nil {
		return raw
	}
	var names []string
	subgraph := t.doc.Subgraphs[n.Type]
	if subgraph != nil {
		names = n.ValueNames(subgraph)
	}
	modes := []any{"randomize"}
	if t.nodes[n] {
		modes = append(modes, "increment", "decrement", "fixed")
	} else if anySeed && !strings.HasPrefix(n.Type, "Primitive") { // Every primitive has a mode, even if it holds a length.
		modes = append(modes, "increment", "decrement")
	}
	list, _ := node.Values.([]any)
	for i := range list {
		_, isNumber := list[i].(float64)
		isSeedField := i < len(names) && (workflow.IsSeed(names[i]) || t.fields[subgraphField{subgraph, names[i]}])
		if isNumber && (isSeedField || i+1 < len(list) && slices.Contains(modes, list[i+1])) {
			list[i], node.Named = nil, nil
		}
	}
	for _, values := range []any{node.Values, node.Named} {
		named, _ := values.(map[string]any)
		maps.DeleteFunc(named, func(name string, _ any) bool { return name == "videopreview" || workflow.IsSeed(name) })
	}
	return node
}
