package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/names"
)

const (
	maxResults     = 20_000 // files that one job can deliver
	resultsPerCall = 500
)

// storeResult copies a file of the workspace into the blob store.
func (c *Carrier) storeResult(ctx context.Context, name string) (cluster.Ref, int64, error) {
	file, size, err := c.Workspace.Open(name)
	if err != nil {
		return "", 0, err
	}
	defer func() { _ = file.Close() }() // It is only read.
	return c.Blobs.Put(ctx, file, size)
}

// BringUnreported delivers the files that a job wrote in its workspace and no node reported.
func (c *Carrier) BringUnreported(ctx context.Context, d *names.Draft) error {
	results, err := c.Workspace.Results(maxResults)
	if err != nil {
		return fmt.Errorf("could not list the job's results: %w", err)
	}
	for batch := range slices.Chunk(results, resultsPerCall) {
		var fresh []files.NewOutput
		for _, r := range batch {
			ref, size, err := c.storeResult(ctx, r.Path)
			if errors.Is(err, workspace.ErrNoResult) {
				continue
			}
			if cluster.CodeOf(err) == cluster.NoSpace {
				return noSpace(d, r.Node)
			}
			if err != nil {
				return fmt.Errorf("could not read a result: %w", err)
			}
			folder := r.Item.Subfolder
			if r.Item.Type == "input" {
				folder = strings.TrimSuffix("input/"+folder, "/")
			}
			result := files.NewOutput{Item: r.Node + "/files/" + r.Path, Area: files.Output, Sub: cleanSub(folder), Name: baseName(r.Item.Filename), Ref: ref, Size: size}
			if err := c.secure(ctx, d, r.Node, result); err != nil {
				return fmt.Errorf("could not store a result: %w", err)
			}
			fresh = append(fresh, result)
		}
		if _, err := c.Enter(ctx, fresh); err != nil {
			return fmt.Errorf("could not record the job's results: %w", err)
		}
		c.entered = append(c.entered, fresh...)
	}
	return nil
}
