package sequence

import (
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Limits of GroupQuickly.
const (
	readTimeout    = 3 * time.Second        // for all histories
	optionalBudget = 200 * time.Millisecond // for those that rarely change the result
	retryDelay     = time.Minute            // before an unreadable history is tried again
)

// summary holds the parts of a job's history that grouping needs.
type summary struct {
	origins     map[string]workflow.ImageOrigin // by save node
	extraFrames int64                           // output files beyond one per take
	retryAt     time.Time                       // set if the history could not be read
}

// reader reads the histories for one call.
type reader struct {
	*Grouper
	quick         bool
	optionalSpent time.Duration
	pending       bool // a history was skipped for lack of time
}

// summaryOf returns an empty summary for a history that cannot be read now.
func (r *reader) summaryOf(ctx context.Context, history cluster.Ref, optional bool) summary {
	start := time.Now()
	s, cached := r.summaries.Get(history)
	retry := !s.retryAt.IsZero() && (!r.quick || start.After(s.retryAt))
	if history == "" || cached && !retry {
		return s
	}
	if ctx.Err() != nil || r.quick && optional && r.optionalSpent >= optionalBudget {
		r.pending = r.pending || !cached
		return s
	}
	if entry, err := r.entry(ctx, history); err == nil {
		s = summarize(entry)
	} else {
		s.retryAt = time.Now().Add(retryDelay)
	}
	if optional {
		r.optionalSpent += time.Since(start)
	}
	size := 256
	for node := range s.origins {
		size += 32 + len(node)
	}
	r.summaries.Put(history, s, size)
	return s
}

// maxSaveNodes bounds how many nodes of one job are traced through its graph.
const maxSaveNodes = 200

func summarize(entry comfy.HistoryEntry) summary {
	s := summary{origins: map[string]workflow.ImageOrigin{}}
	graph, graphErr := workflow.ParseGraph(entry.Prompt.Prompt)
	var saved []Result
	for i, output := range entry.Outputs {
		if graphErr == nil && i < maxSaveNodes {
			s.origins[output.Key] = graph.ImageOrigin(output.Key)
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
	grouped := group(saved, func(_ []Result, k key) workflow.ImageOrigin { return s.origins[k.node] })
	s.extraFrames = int64(len(saved) - len(grouped))
	return s
}
