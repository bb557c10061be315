package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gpu/internal/delivery"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// How many results are handled at the same time. On a distant link, the round trips of small
// files would otherwise take longer than their content.
const (
	copiesAtOnce  = 4
	uploadsAtOnce = 32
)

// ErrPostponed is returned by BringEarly for an output that must wait for the end of the job.
var ErrPostponed = delivery.ErrPostponed

// deliverer returns the job's Deliverer, which it creates on first use.
func (c *Carrier) deliverer(d *names.Draft) *delivery.Deliverer {
	if c.delivery != nil {
		return c.delivery
	}
	var given []files.Place
	for _, in := range c.JobInputs {
		given = append(given, files.PlaceOfValue(in.Value))
	}
	c.delivery = delivery.New(delivery.Config{
		Workspace: workspaceFiles{c.Workspace}, Graph: d.Graph, Given: given, Shot: c.ShotID,
		Store: c.storeBatch, Send: c.sendCheckingRepeats, Enter: c.Enter, Pause: outcome.NewPause(c.Backoff).Wait,
	})
	return c.delivery
}

// sendCheckingRepeats is SendSeries, but accepts a repeat only if its earlier files are still stored.
func (c *Carrier) sendCheckingRepeats(ctx context.Context, batch []files.Series) ([]files.Delivery, error) {
	answers, err := c.SendSeries(ctx, batch)
	if err != nil || len(answers) != len(batch) {
		return answers, err
	}
	for i, answer := range answers {
		missing := inParallel(ctx, uploadsAtOnce, answer.Refs, func(ctx context.Context, ref cluster.Ref) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if _, stored := c.Depot.Kept(ctx, c.Lease, ref); !stored {
				return fs.ErrNotExist
			}
			return nil
		})
		if missing == nil {
			continue
		}
		series := batch[i]
		series.NoRepeat = true
		again, err := c.SendSeries(ctx, []files.Series{series})
		if err != nil {
			return nil, err
		}
		copy(answers[i:i+1], again)
	}
	return answers, nil
}

// BringEarly is BringAfterEnd for a job that is still running. It may fail with ErrPostponed.
func (c *Carrier) BringEarly(ctx context.Context, d *names.Draft, node string, output json.RawMessage) (json.RawMessage, error) {
	return c.bringFromWorkspace(ctx, d, node, output, false)
}

// BringAfterEnd delivers the files of a node's output from the job's workspace, and returns the
// output with the user's own names.
func (c *Carrier) BringAfterEnd(ctx context.Context, d *names.Draft, node string, output json.RawMessage) (json.RawMessage, error) {
	return c.bringFromWorkspace(ctx, d, node, output, true)
}

func (c *Carrier) bringFromWorkspace(ctx context.Context, d *names.Draft, node string, output json.RawMessage, jobEnded bool) (json.RawMessage, error) {
	output, found, err := outputFiles(node, output)
	if err != nil {
		return nil, err
	}
	var onDisk, inMemory []comfy.OutputFile
	for _, f := range found {
		if f.Item.Subfolder == comfy.Held {
			inMemory = append(inMemory, f)
		} else {
			onDisk = append(onDisk, f)
		}
	}
	if output, err = c.bringListed(ctx, d, node, output, onDisk, jobEnded); err != nil {
		return nil, fmt.Errorf("could not deliver the outputs of node %s: %w", node, err)
	}
	return c.download(ctx, d, node, output, inMemory)
}

// bringListed delivers the workspace's files among those that a node lists, and notes their names
// in Placed. It returns the output with its references to other delivered files updated.
func (c *Carrier) bringListed(ctx context.Context, d *names.Draft, node string, output json.RawMessage, listed []comfy.OutputFile, jobEnded bool) (json.RawMessage, error) {
	deliverer := c.deliverer(d)
	listed = append(listed, deliverer.BareFiles(output)...)
	if err := deliverer.Output(ctx, node, listed, jobEnded); err != nil {
		return nil, deliveryError(d, node, err)
	}
	if c.Placed == nil {
		c.Placed = map[comfy.FileItem]Place{}
	}
	for _, f := range listed {
		if at, ok := deliverer.Lookup(f.Item); ok {
			c.Placed[f.Item] = Place{at, deliverer.StoredRef(f.Item)}
		}
	}
	return deliverer.RenameBareFiles(deliverer.RenameMembers(output)), nil
}

// BringUnreported delivers the files that a job wrote in its workspace and no node reported.
// unfinished is nil after a success; otherwise it reports whether a node may have been cut short.
// The failure, if any, says which of the job's files were over its user's limits.
func (c *Carrier) BringUnreported(ctx context.Context, d *names.Draft, unfinished func(node string) bool) (*jobs.Failure, error) {
	deliverer := c.deliverer(d)
	if err := deliverer.Remaining(ctx, unfinished); err != nil {
		return nil, deliveryError(d, "", err)
	}
	for _, f := range deliverer.Stored() {
		if f.Role != files.RoleCompanion { // no page shows those
			c.entered = append(c.entered, f.Output())
		}
	}
	return deliverer.Refusal(), nil
}

func deliveryError(d *names.Draft, node string, err error) error {
	if cluster.CodeOf(err) == cluster.NoSpace {
		return noSpace(d, node)
	}
	return err
}

// storeBatch copies files from the workspace into the blob store, then to where they are kept.
func (c *Carrier) storeBatch(ctx context.Context, batch []*delivery.File) error {
	err := inParallel(ctx, copiesAtOnce, batch, func(ctx context.Context, f *delivery.File) error {
		file, size, err := c.Workspace.Open(f.Path)
		if err != nil {
			return err
		}
		f.Ref, f.Size, err = c.Blobs.Put(ctx, file, size)
		return errors.Join(err, file.Close())
	})
	if err != nil {
		return fmt.Errorf("could not read a result: %w", err)
	}
	var refs []cluster.Ref
	seen := map[cluster.Ref]bool{}
	for _, f := range batch {
		if f.Role != files.RoleCompanion {
			c.hold(ctx, f.Output())
		}
		if !seen[f.Ref] {
			refs, seen[f.Ref] = append(refs, f.Ref), true
		}
	}
	return inParallel(ctx, uploadsAtOnce, refs, func(ctx context.Context, ref cluster.Ref) error {
		return outcome.Insist(ctx, outcome.NewPause(c.Backoff), func(ctx context.Context) error { return c.Depot.Keep(ctx, c.Lease, ref) })
	})
}

// CheckPlaced returns an error if a result that this job stored is no longer where it was put.
func (c *Carrier) CheckPlaced(ctx context.Context) error {
	var refs []cluster.Ref
	for _, p := range c.Placed {
		if p.Ref != "" {
			refs = append(refs, p.Ref)
		}
	}
	return inParallel(ctx, uploadsAtOnce, refs, func(ctx context.Context, ref cluster.Ref) error {
		if !c.Kept(ctx, ref) {
			return fmt.Errorf("file %s is missing", ref.Short())
		}
		return nil
	})
}

// inParallel stops at the first error.
func inParallel[T any](ctx context.Context, limit int, items []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for _, item := range items {
		group.Go(func() error { return do(ctx, item) })
	}
	return group.Wait()
}

// workspaceFiles adapts a job's workspace for delivery.
type workspaceFiles struct{ job *workspace.Job }

func (w workspaceFiles) Open(name string) (*os.File, int64, error) {
	file, size, err := w.job.Open(name)
	if errors.Is(err, workspace.ErrNoResult) {
		err = fs.ErrNotExist
	}
	return file, size, err
}

func (w workspaceFiles) Folder(name string) []string { return w.job.FileNames(name) }

func (w workspaceFiles) Unopened(limit int) ([]delivery.Entry, error) {
	results, err := w.job.Results(limit)
	entries := make([]delivery.Entry, len(results))
	for i, r := range results {
		entries[i] = delivery.Entry{Path: r.Path, Item: r.Item, Node: r.Node, Size: r.Size}
	}
	return entries, err
}
