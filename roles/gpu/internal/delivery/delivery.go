// Package delivery sends the files that a job wrote in its workspace to their user.
//
// Numbers restart in every workspace and savers run again in every job, so files are not sent one
// by one. They are grouped into series, each with a fingerprint. The leader names a series as a
// whole, recognises it as a repeat of an earlier run, or refuses it, before any content travels.
package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/internal/fingerprint"
)

// Entry is a file in a workspace.
type Entry struct {
	Path string // in the workspace
	Item comfy.FileItem
	Node string // that wrote it; "" if unknown
	Size int64
}

// Workspace gives access to the files that a job wrote.
type Workspace interface {
	// Open fails with fs.ErrNotExist if the job wrote no such file.
	Open(path string) (*os.File, int64, error)
	// Folder returns the sorted names of the files directly in one folder.
	Folder(path string) []string
	// Unopened lists up to limit files, by path, that have not been opened in their present state.
	Unopened(limit int) ([]Entry, error)
}

// Config configures a Deliverer. Every field but Given and Shot is required.
type Config struct {
	Workspace Workspace
	Graph     *workflow.Graph
	Given     []files.Place // the user's files that were placed in the workspace
	Shot      string        // the workflow's ID; each shot gets its own takes

	// Store copies files to where they are kept, and sets their Ref and Size.
	Store func(ctx context.Context, batch []*File) error
	// Send asks the leader. It fails with errors.ErrUnsupported if the workshop is too old for that.
	Send func(ctx context.Context, batch []files.Series) ([]files.Delivery, error)
	// Enter records files one by one. It is used only when Send is not supported.
	Enter func(ctx context.Context, outputs []files.NewOutput) ([]files.Place, error)
	// Pause waits before a question is repeated, and reports false if ctx ended.
	Pause func(ctx context.Context) bool
}

// Deliverer delivers the files of one attempt at a job. It is not safe for concurrent use.
type Deliverer struct {
	cfg       Config
	given     map[files.Place]bool
	oldLeader bool

	series   []*series
	byPath   map[string]*File
	patterns map[string]*File // one of the frames, by the path of a reported pattern
	skipped  []*File          // over the file limit, and never read

	numbers    map[unit]bool // the counter values in the workspace
	identities map[string]int
	items      map[string]int
	signatures map[string]string // by node
}

// New returns a Deliverer.
func New(cfg Config) *Deliverer {
	d := &Deliverer{
		cfg: cfg, given: map[files.Place]bool{}, byPath: map[string]*File{}, patterns: map[string]*File{},
		numbers: map[unit]bool{}, identities: map[string]int{}, items: map[string]int{}, signatures: map[string]string{},
	}
	for _, p := range cfg.Given {
		d.given[p] = true
		d.noteNumber(p)
	}
	return d
}

// maxListed bounds the listing of a workspace, far enough above the limit to say what was left out.
const maxListed = 5 * files.MaxJobFiles

// Remaining delivers every file that no node's output listed. It is called once the job has ended.
// unfinished is nil after a success; otherwise it reports whether a node may have been cut short.
func (d *Deliverer) Remaining(ctx context.Context, unfinished func(node string) bool) error {
	entries, err := d.cfg.Workspace.Unopened(maxListed)
	if err != nil {
		return fmt.Errorf("could not list the job's files: %w", err)
	}
	all := make([]*File, len(entries))
	for i, e := range entries {
		all[i] = &File{Path: e.Path, Place: placeOf(e.Item), Size: e.Size, node: e.Node}
	}
	if all, err = d.read(ctx, d.withinLimit(all)); err != nil {
		return err
	}
	if unfinished != nil {
		all = withoutUnfinished(all, unfinished)
	}
	return d.deliver(ctx, all)
}

// withinLimit leaves out the largest groups of files until the rest fit in the job's limit.
func (d *Deliverer) withinLimit(all []*File) (kept []*File) {
	left := files.MaxJobFiles - len(d.byPath)
	if len(all) <= left {
		return all
	}
	shareWriters(all)
	type key struct{ node, area, sub string }
	keyOf := func(f *File) key { return key{f.node, string(f.Place.Area), f.Place.Subfolder} }
	sizes := map[key]int{}
	var order []key
	for _, f := range all {
		if sizes[keyOf(f)]++; sizes[keyOf(f)] == 1 {
			order = append(order, keyOf(f))
		}
	}
	if len(all) == maxListed { // the listing stopped inside this group
		sizes[keyOf(all[len(all)-1])] = maxListed
	}
	slices.SortStableFunc(order, func(a, b key) int { return cmp.Compare(sizes[a], sizes[b]) })
	fits := map[key]bool{}
	for _, k := range order {
		left -= sizes[k]
		fits[k] = left >= 0
	}
	for _, f := range all {
		if fits[keyOf(f)] {
			kept = append(kept, f)
		} else {
			d.skipped = append(d.skipped, f)
		}
	}
	return kept
}

// read fingerprints files and returns those that exist.
func (d *Deliverer) read(ctx context.Context, all []*File) ([]*File, error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(4)
	found := make([]*File, len(all))
	for i, f := range all {
		group.Go(func() error {
			file, size, err := d.cfg.Workspace.Open(f.Path)
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err != nil {
				return err
			}
			found[i], f.Size = f, size
			f.sum, err = fingerprint.Of(ctx, file, size)
			return errors.Join(err, file.Close())
		})
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("could not read the job's files: %w", err)
	}
	return slices.DeleteFunc(found, func(f *File) bool { return f == nil }), nil
}

func (d *Deliverer) deliver(ctx context.Context, all []*File) error {
	for _, f := range all {
		d.byPath[f.Path] = f
	}
	return d.send(ctx, d.group(all))
}

// Stored returns the files that this job added for its user, in order. Repeats are not among them.
func (d *Deliverer) Stored() (out []*File) {
	for _, s := range d.series {
		out = append(out, s.members[:s.sent]...)
	}
	return out
}
