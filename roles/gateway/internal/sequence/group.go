package sequence

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Result is an output file with its row in the takes table.
type Result struct {
	File    files.File
	Row     takes.Take
	Removed bool // it is in the bin, where it keeps its number
}

// Take is one file, or the frames of a sequence in order.
type Take struct {
	Results []Result
	Number  int64 // within the shot, from 1; 0 if it has none
}

// IsSequence reports whether the take is an image sequence.
func (t *Take) IsSequence() bool { return len(t.Results) > 1 }

// maxSummaries bounds the cache of job summaries, which have about 200 bytes each.
const maxSummaries = 20_000

// Grouper groups results into takes. It is safe for concurrent use.
type Grouper struct {
	// Entry reads a job's history entry. Required.
	Entry func(context.Context, cluster.Ref) (comfy.HistoryEntry, error)
	// Jobs lets take numbers stay the same after a sequence has been deleted. It may be nil.
	Jobs JobTable

	mu        sync.Mutex
	summaries map[cluster.Ref]summary
}

// summary is what grouping needs from a job's history.
type summary struct {
	origins     map[string]origin // by save node
	extraFrames int64             // output files beyond one per take
}

// Group returns the takes among a user's results, without the removed ones, in no order. Jobs
// whose history cannot be read before ctx ends are grouped by file count and format alone.
func (g *Grouper) Group(ctx context.Context, u cluster.User, results []Result) []Take {
	all := group(results, func(r *Result, node string) origin {
		return g.summaryOf(ctx, r.Row.History).origins[node]
	})
	g.number(ctx, u, all)
	out := all[:0]
	for _, t := range all {
		t.Results = slices.DeleteFunc(t.Results, func(r Result) bool { return r.Removed })
		if len(t.Results) > 0 {
			out = append(out, t)
		}
	}
	return out
}

func group(results []Result, originOf func(r *Result, node string) origin) []Take {
	out := make([]Take, 0, len(results))
	candidates := map[key][]Result{}
	for _, r := range results {
		if k, ok := keyOf(&r.File); ok {
			candidates[k] = append(candidates[k], r)
		} else {
			out = append(out, Take{Results: []Result{r}})
		}
	}
	for k, frames := range candidates {
		if len(frames) > 1 && sortFrames(frames) && isSequence(originOf(&frames[0], k.node), k.ext, len(frames)) {
			out = append(out, Take{Results: frames})
			continue
		}
		for _, r := range frames {
			out = append(out, Take{Results: []Result{r}})
		}
	}
	return out
}

// sortFrames orders frames by number, and reports whether the numbers are distinct.
func sortFrames(frames []Result) bool {
	numbers := make(map[string]int, len(frames))
	distinct := make(map[int]bool, len(frames))
	for i := range frames {
		name := frames[i].File.Place.Name
		frame, _ := ParseFrame(name) // it has a key, so it parses
		numbers[name] = frame.Number()
		distinct[frame.Number()] = true
	}
	slices.SortFunc(frames, func(a, b Result) int { return numbers[a.File.Place.Name] - numbers[b.File.Place.Name] })
	return len(distinct) == len(frames)
}

// summaryOf returns the zero summary for a history that cannot be read now.
func (g *Grouper) summaryOf(ctx context.Context, history cluster.Ref) summary {
	g.mu.Lock()
	s, cached := g.summaries[history]
	g.mu.Unlock()
	if cached || history == "" || ctx.Err() != nil {
		return s
	}
	entry, err := g.Entry(ctx, history)
	if err != nil {
		return summary{}
	}
	s = summarize(entry)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.summaries == nil || len(g.summaries) >= maxSummaries {
		g.summaries = map[cluster.Ref]summary{}
	}
	g.summaries[history] = s
	return s
}

// maxSaveNodes bounds how many nodes of one job are traced through its graph.
const maxSaveNodes = 200

func summarize(entry comfy.HistoryEntry) summary {
	s := summary{origins: map[string]origin{}}
	graph, graphErr := workflow.ParseGraph(entry.Prompt.Prompt)
	var saved []Result
	for i, output := range entry.Outputs {
		if graphErr == nil && i < maxSaveNodes {
			s.origins[output.Key] = originOf(graph, output.Key)
		}
		listed, err := comfy.OutputFiles(output.Value)
		if err != nil {
			continue // it lists no files
		}
		for _, f := range listed {
			if files.Area(f.Item.Type) != files.Output {
				continue
			}
			saved = append(saved, Result{File: files.File{
				Place:  files.Place{Area: files.Output, Subfolder: f.Item.Subfolder, Name: f.Item.Filename},
				Prompt: "job",
				Item:   fmt.Sprintf("%s/%s/%d", output.Key, f.Key, f.Index),
			}})
		}
	}
	grouped := group(saved, func(_ *Result, node string) origin { return s.origins[node] })
	s.extraFrames = int64(len(saved) - len(grouped))
	return s
}
