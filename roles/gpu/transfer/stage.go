package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

// inputsAtOnce is how many inputs of one job are downloaded at the same time.
const inputsAtOnce = 4

// StageInputs puts a job's inputs into its workspace. Cancelling the job stops the transfer.
func (c *Carrier) StageInputs(ctx context.Context, inputs []jobs.Input) error {
	if len(inputs) == 0 {
		return nil
	}
	ctx, stop := c.untilCancelled(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(inputsAtOnce)
	for _, in := range inputs {
		stage := c.copyInput
		if in.Size > workspace.MaxCopiedInput && in.Ref.Valid() {
			stage = c.linkInput
			if cache := c.Footage.Cache; cache != nil {
				_, release := cache.acquire(ctx, in.Ref)
				c.releaseFootage = append(c.releaseFootage, release)
			}
		}
		group.Go(func() error { return c.retryInput(ctx, in, func() error { return stage(ctx, in) }) })
	}
	return group.Wait()
}

// readInput downloads an input if necessary and passes its content to use.
func (c *Carrier) readInput(ctx context.Context, in jobs.Input, use func(io.Reader) error) error {
	if err := c.Depot.Fetch(ctx, c.Lease, in.Ref); err != nil {
		return fmt.Errorf("input file download failed: %w", err)
	}
	file, err := c.Blobs.Open(ctx, in.Ref)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // It is only read.
	return use(readerFunc(func(p []byte) (int, error) {
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		return file.Read(p)
	}))
}

func (c *Carrier) copyInput(ctx context.Context, in jobs.Input) error {
	return c.readInput(ctx, in, func(content io.Reader) error { return c.Workspace.CopyInput(in, content) })
}

// linkInput links a large input from a read-only copy that later jobs reuse. The blob store's own
// file cannot be used: it may be on another mount, and a job must never be able to change it.
func (c *Carrier) linkInput(ctx context.Context, in jobs.Input) error {
	cached, cache := filepath.Join(c.Workspace.InputCache(), string(in.Ref)), c.Footage.Cache
	if _, err := os.Lstat(cached); errors.Is(err, fs.ErrNotExist) {
		if cache != nil {
			cache.makeRoom(ctx, 2*in.Size) // the blob and the copy
		}
		if err := c.readInput(ctx, in, func(content io.Reader) error { return writeCachedInput(cached, in, content) }); err != nil {
			return err
		}
	}
	if cache != nil {
		cache.addCopy(in.Ref, cached, func(context.Context) error { return ignoreNotExist(os.Remove(cached)) })
	}
	return c.Workspace.LinkInput(in, cached)
}

func writeCachedInput(name string, in jobs.Input, content io.Reader) error {
	if err := InputDir(filepath.Dir(name)).checkSpace(in.Size); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(name), "partial-")
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{file}, content, make([]byte, 1<<20))
	modified := workspace.ContentTime(in.Ref)
	if err = errors.Join(err, file.Chmod(0o444), file.Close(), os.Chtimes(file.Name(), modified, modified)); err == nil {
		err = os.Rename(file.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}
