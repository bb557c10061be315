package carry

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/widgets"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
)

// document is a workflow to export. A user can have a gigabyte of them, so only a description is
// kept, and each is read again when its turn comes.
type document struct {
	name     string // proposed, below workflowsDir
	modified int64
	size     int64
	sum      [sha256.Size]byte
	inputs   []string // its strings that name the user's files or folders
	read     func() ([]byte, error)
}

var errWorkflowChanged = errors.New("a workflow changed during the download")

// file returns the workflow with renamed inputs replaced, wherever they appear: in nodes,
// subgraphs or an API prompt. Every other byte is kept.
func (d document) file(name string, renamed map[string]string) (parcel.File, error) {
	changes := map[string]string{}
	for _, value := range d.inputs {
		if now, ok := renamed[value]; ok {
			changes[value] = now
		}
	}
	load := func() ([]byte, error) {
		raw, err := d.read()
		if err != nil {
			return nil, err
		}
		if sha256.Sum256(raw) != d.sum {
			return nil, errWorkflowChanged
		}
		if len(changes) == 0 {
			return raw, nil
		}
		return rewriteStrings(raw, func(s string) string {
			if now, ok := changes[s]; ok {
				return now
			}
			return s
		}), nil
	}
	if len(changes) > 0 {
		raw, err := load()
		if err != nil {
			return parcel.File{}, err
		}
		d.size = int64(len(raw))
	}
	return parcel.File{
		Name: name, Modified: time.UnixMilli(d.modified), Size: d.size, Mark: fmt.Sprintf("%x %q", d.sum, changes),
		Open: func() (parcel.Contents, error) {
			raw, err := load()
			return contents{bytes.NewReader(raw)}, err
		},
	}, nil
}

// rewriteStrings replaces each string value by what replace returns. It leaves a document that
// is not JSON as it is.
func rewriteStrings(raw []byte, replace func(string) string) []byte {
	body := bytes.TrimPrefix(raw, []byte("\ufeff"))
	if rawjson.Check(body) != nil {
		return raw
	}
	changed, err := rawjson.RewriteStrings(body, func(s string) (string, error) { return replace(s), nil })
	if err != nil || changed == nil {
		return raw
	}
	return changed
}

// maxValue is the length of the longest string that can name a file.
const maxValue = 1500

// distinctStrings returns the string values of a document that keep accepts.
func distinctStrings(raw []byte, keep func(string) bool) []string {
	var out []string
	seen := map[string]bool{}
	rewriteStrings(raw, func(s string) string {
		if len(s) <= maxValue && !seen[s] {
			seen[s] = true
			if keep(s) {
				out = append(out, strings.Clone(s))
			}
		}
		return s
	})
	return out
}

// job caches the details of a job that produced takes.
type job struct {
	size       int64 // of its workflow, in bytes
	sum        [sha256.Size]byte
	models     []string // that it loads
	used       []string // the user's files that it loaded
	candidates []string // strings in its workflow that may name a file or folder of the user's
}

// fileLike matches names with an extension, such as "a.png" or "a.png [output]".
var fileLike = regexp.MustCompile(`^[^\n]*\.[[:alnum:]]*[[:alpha:]][[:alnum:]]*( \[[a-z]+\])?$`)

// maxUnused bounds the candidates that are remembered beyond what a job loaded.
const maxUnused = 200

// jobOf reads what a job's history says. The result does not depend on which files exist now.
func (k *Carrier) jobOf(ctx context.Context, history cluster.Ref) (job, error) {
	return k.jobs.Load(history, func() (job, int, error) {
		entry, err := k.cfg.Entry(ctx, history)
		if err != nil {
			return job{}, 0, err
		}
		raw := workflowOf(entry)
		j := job{size: int64(len(raw)), sum: sha256.Sum256(raw), used: slices.Sorted(maps.Keys(entry.Used.Inputs))}
		if graph, err := workflow.ParseGraph(entry.Prompt.Prompt); err == nil {
			j.models = graph.Models()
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
		j.candidates = append(distinctStrings(entry.Prompt.Prompt, candidate), distinctStrings(raw, candidate)...)
		slices.Sort(j.candidates)
		j.candidates = slices.Compact(j.candidates)
		size := 0
		for _, s := range slices.Concat(j.models, j.used, j.candidates) {
			size += len(s)
		}
		return j, size, nil
	})
}

// workflowOf returns the editable workflow, or the API prompt if there is none. ComfyUI opens both.
func workflowOf(e comfy.HistoryEntry) []byte {
	if flow := comfy.Workflow(e.Prompt.ExtraData); flow != nil {
		return widgets.Reopenable(flow)
	}
	return e.Prompt.Prompt
}
