package newtake

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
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
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// maxCanvasRuns is how many of a user's jobs are compared with a saved workflow.
const maxCanvasRuns = 200

// CanvasRun identifies the workflow of a job from the canvas. It is zero for a program's job, whose prompt may
// differ from its workflow.
type CanvasRun struct {
	version  string
	checksum uint32 // see shots.Hint
}

// lastCanvasRun returns what the caller's canvas last sent for a saved workflow as it is now, or nil.
func (s *Service) lastCanvasRun(c *web.Call, src *source, raw []byte) *takes.Draft {
	sum := fnv.New32a()
	_, _ = sum.Write(raw)
	doc, _ := savedfile.Parse(raw)
	for _, j := range s.jobsNotFromFilm(c.User) {
		run, _ := s.CanvasRuns.Load(cmp.Or(j.History, templates.Checksum(j.Body)), func() (run CanvasRun, size int, _ error) {
			entry, err := s.Submissions.History.Entry(redact.Unfiltered(c), &j)
			if hint := shots.HintOf(entry.Prompt.ExtraData); hint.Name != "" {
				run = CanvasRun{versionOf(comfy.Workflow(entry.Prompt.ExtraData)), hint.Checksum}
			}
			return run, 0, err
		})
		if run.version == "" || run.version != src.version && run.checksum != sum.Sum32() {
			continue
		}
		entry, readErr := s.Submissions.History.Entry(c, &j)
		g, err := workflow.ParseGraph(entry.Prompt.Prompt)
		if readErr == nil && err == nil && templates.Unfit(g, src.info) == "" && !lacksOutput(g, doc, src.info) {
			extra := withWorkflow(nil, comfy.Workflow(entry.Prompt.ExtraData))
			return &takes.Draft{Graph: g, Request: comfy.PromptRequest{Prompt: entry.Prompt.Prompt, ExtraData: extra.Bytes()}}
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

// versionOf identifies what a workflow does, or returns "" if raw isn't one. It ignores the layout, and the
// seeds and previews that running it changes.
func versionOf(raw []byte) string {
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
		for _, n := range g.Nodes {
			add(n.ID, n.Type, n.Title, n.Mode, stableValues(&n, doc.Subgraphs[n.Type], raw[n.Start:n.End]))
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

// stableValues returns a node's properties and widget values, without those that a run changes. subgraph may be nil.
func stableValues(n *savedfile.Node, subgraph *savedfile.Graph, raw []byte) any {
	var node struct {
		Properties any
		Values     any `json:"widgets_values"`
		Named      any `json:"widgets_values_named"`
	}
	if json.Unmarshal(raw, &node) != nil {
		return raw
	}
	var names []string
	if subgraph != nil {
		names = n.ValueNames(subgraph)
	}
	list, _ := node.Values.([]any)
	for i := range list {
		_, isNumber := list[i].(float64)
		if isNumber && (i < len(names) && workflow.IsSeed(names[i]) || i+1 < len(list) && list[i+1] == "randomize") {
			list[i], node.Named = nil, nil
		}
	}
	for _, values := range []any{node.Values, node.Named} {
		named, _ := values.(map[string]any)
		maps.DeleteFunc(named, func(name string, _ any) bool { return name == "videopreview" || workflow.IsSeed(name) })
	}
	return node
}
