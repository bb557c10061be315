package delivery_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/internal/delivery"
)

const user = "ann"

// world is one user's file table with a leader in front of it.
type world struct {
	t         *testing.T
	table     *files.Table
	now       time.Time
	contents  map[cluster.Ref]string
	active    map[string]bool
	quota     int64
	oldLeader bool
	jobs      int
}

func newWorld(t *testing.T) *world {
	return &world{t: t, table: files.New(), now: time.UnixMilli(1e12), contents: map[cluster.Ref]string{}, active: map[string]bool{}}
}

func (w *world) apply(cmd cluster.Command) any {
	w.t.Helper()
	if raw, err := cluster.Marshal(cmd); err != nil || len(raw) > 512<<10 {
		w.t.Fatalf("a command of %d bytes does not fit in a log entry (%v)", len(raw), err)
	}
	w.now = w.now.Add(time.Millisecond)
	mutate, _, err := w.table.Plan(cmd, w.now.UnixMilli())
	if err != nil {
		w.t.Fatal(err)
	}
	return mutate()
}

func (w *world) put(content string) cluster.Ref {
	sum := sha256.Sum256([]byte(content))
	ref := cluster.Ref(hex.EncodeToString(sum[:]))
	w.contents[ref] = content
	return ref
}

func parsePlace(name string) files.Place {
	area, rest, _ := strings.Cut(name, "/")
	return files.PlaceOf(files.Area(area), rest)
}

func (w *world) upload(name, content string) {
	w.apply(&files.PutInput{User: user, Place: parsePlace(name), Ref: w.put(content), Size: int64(len(content)), Overwrite: true})
}

func (w *world) file(name string) files.File {
	w.t.Helper()
	f, ok := w.table.File(user, parsePlace(name))
	if !ok {
		w.t.Fatalf("%s is not among %v", name, slices.Sorted(maps.Keys(w.files())))
	}
	return f
}

// files returns the content of the user's files by "area/path".
func (w *world) files() map[string]string {
	out := map[string]string{}
	for _, area := range []files.Area{files.Input, files.Output, files.Temp} {
		for _, f := range w.table.Files(user, area) {
			out[string(area)+"/"+f.Place.Path()] = w.contents[f.Ref]
		}
	}
	return out
}

func (w *world) wantFiles(want map[string]string) {
	w.t.Helper()
	if diff := cmp.Diff(want, w.files()); diff != "" {
		w.t.Errorf("files (-want +got):\n%s", diff)
	}
}

func (w *world) wantNames(want ...string) {
	w.t.Helper()
	slices.Sort(want)
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(w.files()))); diff != "" {
		w.t.Errorf("file names (-want +got):\n%s", diff)
	}
}

// job is one attempt. Its workspace is in memory, and files are put on disk only to be opened.
type job struct {
	*delivery.Deliverer
	w      *world
	prompt string
	dir    string
	given  map[files.Place]cluster.Ref

	mu       sync.Mutex
	entries  map[string]delivery.Entry
	contents map[string]string
	opened   map[string]bool

	stored    int    // files that travelled
	afterSend func() // called after each batch is recorded
	pause     func()
}

// graphWith has a source, node 1, and savers 8 and 9.
func graphWith(source string, more ...string) string {
	return `{"1":` + source + `,"8":{"class_type":"Save","inputs":{"images":["1",0]}},"9":{"class_type":"Save","inputs":{"images":["1",0]}}` + strings.Join(more, "") + `}`
}

const footage = `{"class_type":"LoadVideo","inputs":{"file":"a.mp4"}}`

func (w *world) newJob(given ...string) *job {
	w.jobs++
	return w.attempt(fmt.Sprint("job", w.jobs), graphWith(footage), given...)
}

func (w *world) attempt(prompt, graph string, given ...string) *job {
	w.t.Helper()
	g, err := workflow.ParseGraph([]byte(graph))
	if err != nil {
		w.t.Fatal(err)
	}
	j := &job{
		w: w, prompt: prompt, dir: w.t.TempDir(), given: map[files.Place]cluster.Ref{},
		entries: map[string]delivery.Entry{}, contents: map[string]string{}, opened: map[string]bool{},
	}
	for _, name := range given {
		j.given[parsePlace(name)] = w.file(name).Ref
	}
	j.Deliverer = delivery.New(delivery.Config{
		Workspace: j, Graph: g, Given: slices.Collect(maps.Keys(j.given)), Store: j.store, Send: j.send, Enter: j.enter,
		Pause: func(context.Context) bool { j.pause(); return true },
	})
	return j
}

// write takes names and contents by turns.
func (j *job) write(node string, pairs ...string) *job {
	for pair := range slices.Chunk(pairs, 2) {
		p := parsePlace(pair[0])
		item := comfy.FileItem{Type: string(p.Area), Subfolder: p.Subfolder, Filename: p.Name}
		j.entries[pair[0]] = delivery.Entry{Path: pair[0], Item: item, Node: node, Size: int64(len(pair[1]))}
		j.contents[pair[0]] = pair[1]
	}
	return j
}

// frames writes one frame for each letter of contents.
func (j *job) frames(node, pattern string, first int, contents string) *job {
	for i, c := range contents {
		j.write(node, fmt.Sprintf(pattern, first+i), string(c))
	}
	return j
}

func (j *job) Open(name string) (*os.File, int64, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	content, ok := j.contents[name]
	if !ok {
		return nil, 0, os.ErrNotExist
	}
	j.opened[name] = true
	onDisk := filepath.Join(j.dir, fmt.Sprintf("%x", sha256.Sum256([]byte(content))))
	if _, err := os.Stat(onDisk); err != nil {
		if err := os.WriteFile(onDisk, []byte(content), 0o600); err != nil {
			return nil, 0, err
		}
	}
	f, err := os.Open(onDisk)
	return f, int64(len(content)), err
}

func (j *job) list(keep func(name string) bool) (out []delivery.Entry) {
	for _, name := range slices.Sorted(maps.Keys(j.contents)) {
		if keep(name) {
			out = append(out, j.entries[name])
		}
	}
	return out
}

func (j *job) Folder(dir string) (names []string) {
	for _, e := range j.list(func(name string) bool { return path.Dir(name) == dir }) {
		names = append(names, e.Item.Filename)
	}
	return names
}

func (j *job) Unopened(int) ([]delivery.Entry, error) {
	return j.list(func(name string) bool { return !j.opened[name] && !strings.HasPrefix(name, "temp/") }), nil
}

func (j *job) store(_ context.Context, batch []*delivery.File) error {
	for _, f := range batch {
		f.Ref = j.w.put(j.contents[f.Path])
	}
	j.stored += len(batch)
	return nil
}

func (j *job) send(_ context.Context, sent []files.Series) ([]files.Delivery, error) {
	w := j.w
	if w.oldLeader {
		return nil, errors.ErrUnsupported
	}
	raw, err := cluster.Marshal(sent)
	if err != nil || len(raw) > 1<<20 {
		w.t.Fatalf("a request of %d bytes is too large (%v)", len(raw), err)
	}
	var batch []files.Series
	if err := cluster.UnmarshalForeign(raw, &batch); err != nil {
		return nil, err
	}
	if err := files.CheckBatch(batch); err != nil {
		return nil, err
	}
	answers, cmd := w.table.PlanDelivery(files.DeliveryRequest{User: user, Prompt: j.prompt, Batch: batch, Now: w.now, Given: j.given, Active: w.active, Quota: w.quota})
	w.apply(cmd)
	if len(cmd.Files) > 0 && j.afterSend != nil {
		j.afterSend()
	}
	return answers, nil
}

func (j *job) enter(_ context.Context, outputs []files.NewOutput) ([]files.Place, error) {
	return j.w.apply(&files.PutOutputs{User: user, Prompt: j.prompt, Outputs: outputs}).([]files.Place), nil
}

// tryReport delivers a node's output and returns it as its user sees it.
func (j *job) tryReport(node, output string, ended bool) (string, error) {
	listed, err := comfy.OutputFiles(json.RawMessage(output))
	if err != nil {
		return "", err
	}
	listed = append(listed, j.BareFiles(json.RawMessage(output))...)
	if err := j.Output(j.w.t.Context(), node, listed, ended); err != nil {
		return "", err
	}
	renamed, err := comfy.RewriteOutputFiles(j.RenameBareFiles(j.RenameMembers(json.RawMessage(output))), func(_ string, _ int, item comfy.FileItem) (comfy.FileItem, error) {
		if p, ok := j.Lookup(item); ok {
			return comfy.FileItem{Filename: p.Name, Subfolder: p.Subfolder, Type: string(p.Area)}, nil
		}
		return item, nil
	})
	return string(renamed), err
}

// report also reports a second time, as the worker does from the job's history.
func (j *job) report(node, output string) string {
	j.w.t.Helper()
	first, err := j.tryReport(node, output, false)
	second, err2 := j.tryReport(node, output, true)
	if err != nil || err2 != nil || first != second {
		j.w.t.Fatalf("reported as %s (%v), then as %s (%v)", first, err, second, err2)
	}
	return first
}

func (j *job) finish() *job {
	j.w.t.Helper()
	if err := j.Remaining(j.w.t.Context(), nil); err != nil {
		j.w.t.Fatal(err)
	}
	return j
}

// failAt ends the job inside a node.
func (j *job) failAt(at string) {
	j.w.t.Helper()
	if err := j.Remaining(j.w.t.Context(), func(node string) bool { return node == at }); err != nil {
		j.w.t.Fatal(err)
	}
}
