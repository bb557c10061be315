// Package redact removes a participant's API keys from what is read for someone who is viewing their workspace.
//
// A viewer's requests carry a Filter in their context. The code that loads jobs, documents, settings and shots applies
// it, so routes get clean data and whatever they derive from it is clean too. A cache of derived values must either
// keep viewers' entries apart, or be filled through Unfiltered and hold nothing that is shown.
package redact

import (
	"context"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Filter removes keys, and never modifies its arguments. The nil Filter is the owner's, and removes nothing.
type Filter struct {
	classes func() *workflow.ObjectInfo
}

type contextKey struct{}

// WithViewer marks a context as a viewer's. classes returns the node definitions, or nil.
func WithViewer(ctx context.Context, classes func() *workflow.ObjectInfo) context.Context {
	return context.WithValue(ctx, contextKey{}, &Filter{classes})
}

// Unfiltered returns a context that reads what the owner would.
func Unfiltered(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, nil)
}

// For returns a context's Filter, which is nil unless it is a viewer's.
func For(ctx context.Context) *Filter {
	f, _ := ctx.Value(contextKey{}).(*Filter)
	return f
}

// Text filters plain text. The keys of related JSON documents are removed as well as those in a known format.
func (f *Filter) Text(text string, related ...[]byte) string {
	if f == nil {
		return text
	}
	return saved.RemoveKeysFromText(text, f.classes(), related...)
}

// Document filters JSON or other text. Binary data is returned unchanged.
func (f *Filter) Document(raw []byte, related ...[]byte) []byte {
	if f == nil {
		return raw
	}
	text := written.UTF8(raw)
	if rawjson.Check(text) == nil {
		if clean, found := saved.RemoveKeys(text, f.classes(), related...); found {
			return clean
		}
	} else if utf8.Valid(text) {
		if clean := f.Text(string(text), related...); clean != string(text) {
			return []byte(clean)
		}
	}
	return raw
}

// Item filters a job's prompt and workflow. A key that is recognised in one is removed from both.
func (f *Filter) Item(item comfy.QueueItem) comfy.QueueItem {
	item.Prompt, item.ExtraData = f.Document(item.Prompt, item.ExtraData), f.Document(item.ExtraData, item.Prompt)
	return item
}

// Entry filters a job's history, including the outputs and errors that repeat its keys.
func (f *Filter) Entry(entry comfy.HistoryEntry) (clean comfy.HistoryEntry, err error) {
	if f == nil {
		return entry, nil
	}
	raw := entry.Encode()
	if err := rawjson.Check(raw); err != nil {
		return clean, fmt.Errorf("check a job's history for API keys: %w", err)
	}
	raw, found := saved.RemoveKeys(raw, f.classes())
	if !found {
		return entry, nil
	}
	err = json.Unmarshal(raw, &clean)
	return clean, err
}

// History reads a job's entry. jobview.Reader implements it.
type History interface {
	Entry(context.Context, *jobs.Job) (comfy.HistoryEntry, error)
}

// Request returns a job's unfiltered prompt and workflow, to pass as related documents. It returns nil if they can't be read.
func Request(ctx context.Context, history History, j *jobs.Job) [][]byte {
	entry, err := history.Entry(Unfiltered(ctx), j)
	if err != nil {
		return nil
	}
	return [][]byte{entry.Prompt.Prompt, entry.Prompt.ExtraData}
}

// Job filters the text in a job's row. It reads the history only if a node's error or text output is in the row, so
// for a job that has ended it must not be called while a table is being read.
func Job(ctx context.Context, history History, j jobs.Job) jobs.Job {
	f := For(ctx)
	if f == nil {
		return j
	}
	j.Title, j.WorkflowID = f.Text(j.Title), f.Text(j.WorkflowID)
	var preview struct{ Content string }
	_ = json.Unmarshal(j.Preview, &preview) // most jobs have no text preview
	if !j.State.Ended() || j.Failure == nil && preview.Content == "" {
		return j
	}
	request := Request(ctx, history, &j)
	j.Preview = f.Document(j.Preview, request...)
	if j.Failure != nil {
		failure := *j.Failure
		if clean := f.Text(failure.Message.Say(), request...); clean != failure.Message.Say() {
			failure.Message = jobs.Said(clean)
		}
		j.Failure = &failure
	}
	return j
}
