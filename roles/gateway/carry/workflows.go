package carry

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// document is a workflow to export. A user can have a gigabyte of them, so only a description is
// kept, and each is streamed when its turn comes.
type document struct {
	name     string // proposed, below workflowsDir
	modified int64
	size     int64
	sum      string   // SHA-256, in hex
	inputs   []string // its strings that name the user's files or folders
	open     func() (parcel.Contents, error)
}

var errWorkflowChanged = errors.New("a workflow changed during the download")

func checksum(raw []byte) string { return fmt.Sprintf("%x", sha256.Sum256(raw)) }

// reread opens a small workflow by reading it again, provided that it still has the given checksum.
func reread(sum string, read func() ([]byte, error)) func() (parcel.Contents, error) {
	return func() (parcel.Contents, error) {
		raw, err := read()
		if err != nil {
			return nil, err
		}
		if checksum(raw) != sum {
			return nil, errWorkflowChanged
		}
		return contents{bytes.NewReader(raw)}, nil
	}
}

// file returns the workflow with renamed inputs replaced, wherever they appear: in nodes,
// subgraphs or an API prompt. Every other byte is kept.
func (d document) file(ctx context.Context, name string, renamed map[string]string) (parcel.File, error) {
	changes := map[string]string{}
	for _, value := range d.inputs {
		if now, ok := renamed[value]; ok {
			changes[value] = now
		}
	}
	f := parcel.File{Name: name, Modified: time.UnixMilli(d.modified), Size: d.size, Mark: fmt.Sprintf("%s %q", d.sum, changes), Open: d.open}
	if len(changes) == 0 {
		return f, nil
	}
	rewrite := func() *io.PipeReader {
		r, w := io.Pipe()
		go func() { w.CloseWithError(d.rewrite(w, changes)) }() // ends when r is closed
		return r
	}
	r := rewrite()
	size, err := io.Copy(io.Discard, cancellable{ctx, r})
	if errors.Is(err, errNotJSON) { // a take's workflow, whose inputs its API prompt named
		return f, r.Close()
	}
	f.Size = size
	f.Open = func() (parcel.Contents, error) { return &sequential{ReadCloser: rewrite()}, nil }
	return f, errors.Join(err, r.Close())
}

func (d document) rewrite(to io.Writer, changes map[string]string) error {
	from, err := d.open()
	if err != nil {
		return err
	}
	err = copyStrings(to, io.NewSectionReader(from, 0, d.size), func(value []byte) string { return changes[string(value)] })
	return errors.Join(err, from.Close())
}

// sequential offers a stream as an io.ReaderAt to a caller that only reads forwards, as a parcel does.
type sequential struct {
	io.ReadCloser
	offset int64
}

func (s *sequential) ReadAt(p []byte, offset int64) (int, error) {
	if offset < s.offset {
		return 0, errors.New("cannot seek backwards in a rewritten workflow")
	}
	skipped, err := io.CopyN(io.Discard, s.ReadCloser, offset-s.offset)
	s.offset += skipped
	if err != nil {
		return 0, err
	}
	n, err := io.ReadFull(s.ReadCloser, p)
	s.offset += int64(n)
	return n, err
}

// cancellable stops reading when ctx ends.
type cancellable struct {
	ctx context.Context
	r   io.Reader
}

func (c cancellable) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// job caches the details of a job that produced takes.
type job struct {
	size       int64 // of its workflow, in bytes
	sum        string
	models     []string          // that it loads
	used       []string          // the user's files that it loaded
	refs       map[string]string // the contents that those had
	candidates []string          // strings in its workflow that may name a file or folder of the user's

	isCut   bool     // it ran part of its workflow; see package stages
	latents []string // those of used that hold its first stage
}

// fileLike matches names with an extension, such as "a.png" or "a.png [output]".
var fileLike = regexp.MustCompile(`^[^\n]*\.[[:alnum:]]*[[:alpha:]][[:alnum:]]*( \[[a-z]+\])?$`)

// maxUnused bounds the candidates that are remembered beyond what a job loaded.
const maxUnused = 200

// jobOf reads what a job's history says. The result does not depend on which files exist now.
func (k *Carrier) jobOf(ctx context.Context, history cluster.Ref) (job, error) {
	load := func() (job, int, error) {
		entry, err := k.cfg.Entry(ctx, history)
		if err != nil {
			return job{}, 0, err
		}
		raw := workflowOf(entry)
		j := job{size: int64(len(raw)), sum: checksum(raw), used: slices.Sorted(maps.Keys(entry.Used.Inputs)), refs: entry.Used.Inputs}
		if graph, err := workflow.ParseGraph(entry.Prompt.Prompt); err == nil {
			j.models, j.isCut, j.latents = graph.LoadedModels(graph.Nodes), stages.IsCut(entry.Prompt.Prompt), stages.Latents(graph)
		}
		// Bypassed nodes name files that the job did not load, and earlier releases recorded none.
		unused := 0
		candidate := func(s string) bool {
			if slices.ContainsFunc(j.used, func(name string) bool { return name == s || strings.HasPrefix(name, s+"/") }) {
				return true
			}
			if unused == maxUnused || !fileLike.MatchString(s) || strings.Contains(s, "://") {
				return false
			}
			unused++
			return true
		}
		inPrompt, promptErr := distinctStrings(bytes.NewReader(entry.Prompt.Prompt), candidate)
		inWorkflow, err := distinctStrings(bytes.NewReader(raw), candidate)
		if err = errors.Join(promptErr, err); err != nil {
			return job{}, 0, err
		}
		j.candidates = append(inPrompt, inWorkflow...)
		slices.Sort(j.candidates)
		j.candidates = slices.Compact(j.candidates)
		size := len(j.refs) * 2 * sha256.Size
		for _, s := range slices.Concat(j.models, j.used, j.candidates) {
			size += len(s)
		}
		return j, size, nil
	}
	if redact.For(ctx) != nil { // a viewer's workflow has another size and checksum
		j, _, err := load()
		return j, err
	}
	return k.jobs.Load(history, load)
}

// workflowOf returns the editable workflow, or the API prompt if there is none. ComfyUI opens both.
func workflowOf(e comfy.HistoryEntry) []byte {
	if flow := comfy.Workflow(e.Prompt.ExtraData); flow != nil {
		return widgets.Reopenable(flow)
	}
	if stages.HasStart(e.Prompt.Prompt) {
		return stages.WithFlatIDs(stages.Whole(e.Prompt.Prompt))
	}
	return stages.Whole(e.Prompt.Prompt)
}

// promptAsRun describes the API prompt of a draft or its full render, which its workflow d doesn't reproduce.
// If the latents are gone, the prompt computes the first stage again.
func (k *Carrier) promptAsRun(ctx context.Context, p *packed, j *job, d document) (document, error) {
	history := p.History
	isLatent := func(name string) bool { return slices.Contains(j.latents, name) }
	lacksLatents, suffix := slices.ContainsFunc(p.Missing, isLatent), " (as rendered).json"
	if lacksLatents {
		p.Missing, suffix = slices.DeleteFunc(p.Missing, isLatent), " (draft deleted, may differ).json"
	}
	read := func() ([]byte, error) {
		entry, err := k.cfg.Entry(ctx, history)
		prompt := entry.Prompt.Prompt
		if err == nil && lacksLatents {
			prompt, err = stages.WithoutLatents(prompt)
		}
		return stages.WithFlatIDs(prompt), err
	}
	raw, err := read()
	d.name, d.size, d.sum = strings.TrimSuffix(d.name, ".json")+suffix, int64(len(raw)), checksum(raw)
	d.open = reread(d.sum, read)
	return d, err
}
