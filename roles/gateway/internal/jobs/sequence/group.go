package sequence

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
)

// Result is an output file with its row in the takes table.
type Result struct {
	File    files.File
	Row     takes.Take
	Shot    string // the shot that it is listed in, which may combine several values of Row.Shot
	MovedTo string // likewise for Row.Moved.Shot
	Removed bool   // it is in the bin, where it keeps its number
}

// Take is one file, or the frames of a sequence in order.
type Take struct {
	Results    []Result
	Companions []Result // files that were saved with it, such as captions; by name
	Number     int64    // within the shot, from 1; 0 if it has none
}

// IsSequence reports whether the take is an image sequence.
func (t *Take) IsSequence() bool { return len(t.Results) > 1 }

// maxSummaryBytes bounds the cache of job summaries, most of which take about 500 bytes.
const maxSummaryBytes = 32 << 20

// Grouper groups results into takes. It is safe for concurrent use.
type Grouper struct {
	entry     func(context.Context, cluster.Ref) (comfy.HistoryEntry, error)
	jobs      JobTable
	summaries *cache.Cache[cluster.Ref, summary]
}

// NewGrouper takes a function that reads a job's history entry. The table lets take numbers stay the same after a
// sequence has been deleted, and may be nil.
func NewGrouper(entry func(context.Context, cluster.Ref) (comfy.HistoryEntry, error), table JobTable) *Grouper {
	return &Grouper{entry, table, cache.New[cluster.Ref, summary](maxSummaryBytes)}
}

// Group returns the takes among a user's results, without the removed ones, in no order. Jobs
// whose history cannot be read are grouped by file count and format alone.
func (g *Grouper) Group(ctx context.Context, u cluster.User, results []Result) []Take {
	return g.takes(ctx, &reader{Grouper: g}, u, results)
}

// GroupQuickly is Group with a bounded wait for histories that are not cached. It reports whether some had to be left
// for a later call.
func (g *Grouper) GroupQuickly(ctx context.Context, u cluster.User, results []Result) (all []Take, pending bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	r := &reader{Grouper: g, quick: true}
	all = g.takes(ctx, r, u, results)
	return all, r.pending
}

func (g *Grouper) takes(ctx context.Context, r *reader, u cluster.User, results []Result) []Take {
	results, companions := splitCompanions(results)
	all := group(results, func(frames []Result, k key) workflow.ImageOrigin {
		// A small batch is nearly always one of stills, as is assumed without its history.
		optional := !workflow.ImageOrigin(0).IsSequence(k.ext, len(frames))
		return r.summaryOf(ctx, frames[0].Row.History, optional).origins[k.node]
	})
	g.number(u, all, func(history cluster.Ref) int64 { return r.summaryOf(ctx, history, false).extraFrames })
	out := all[:0]
	for _, t := range all {
		t.Results = slices.DeleteFunc(t.Results, func(r Result) bool { return r.Removed })
		if len(t.Results) > 0 {
			t.Companions = companions.of(t.Results)
			out = append(out, t)
		}
	}
	return out
}

// group asks for the origins of the newest candidates first, because pages show those first.
func group(results []Result, originOf func(frames []Result, k key) workflow.ImageOrigin) []Take {
	out := make([]Take, 0, len(results))
	candidates := map[key][]Result{}
	for _, r := range results {
		if k, ok := keyOf(&r.File); ok {
			candidates[k] = append(candidates[k], r)
		} else {
			out = append(out, Take{Results: []Result{r}})
		}
	}
	newestFirst := func(a, b key) int { return cmp.Compare(candidates[b][0].File.Created, candidates[a][0].File.Created) }
	for _, k := range slices.SortedFunc(maps.Keys(candidates), newestFirst) {
		frames := candidates[k]
		unreported := frames[0].File.Origin.Role == files.RoleFrame // the worker has already decided
		if len(frames) > 1 && sortFrames(frames) && (unreported || originOf(frames, k).IsSequence(k.ext, len(frames))) {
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
