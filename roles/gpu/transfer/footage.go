package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// minFootage is the size in bytes from which an input counts as footage.
const minFootage = 32 << 20

// Footage configures how large inputs reach one ComfyUI.
//
// ComfyUI reads a whole upload into memory and answers no request while it saves it. Footage is
// therefore written straight to its input folder when possible, and otherwise uploaded between jobs.
type Footage struct {
	// InputDir is ComfyUI's input folder; "" if the agent has no access to it.
	InputDir InputDir
	// Cache removes copies that are no longer needed; nil leaves them.
	Cache *FootageCache
}

// uploadFootage is Upload for a large input. Cancelling the job stops the transfer.
func (c *Carrier) uploadFootage(ctx context.Context, done map[string]string, in jobs.Input, folder, name string) (string, error) {
	key, cache := folder+"/"+name, c.Footage.Cache
	if cache != nil {
		generation, release := cache.acquire(ctx, in.Ref)
		c.releaseFootage = append(c.releaseFootage, release)
		key = fmt.Sprintf("%s@%d", key, generation)
	}
	if value, ok := done[key]; ok {
		return value, nil
	}
	ctx, stop := c.untilCancelled(ctx)
	defer stop()
	if c.Footage.InputDir == "" {
		if err := c.checkUploadLimit(ctx, in.Size); err != nil {
			return "", err
		}
	}
	if cache != nil {
		cache.makeRoom(ctx, 2*in.Size) // the blob and ComfyUI's copy
	}
	if err := c.Depot.Fetch(ctx, c.Lease, in.Ref); err != nil {
		return "", fmt.Errorf("input file download failed: %w", err)
	}
	value, err := c.placeFootage(ctx, in, folder, name)
	if err != nil {
		return "", err
	}
	if cache != nil {
		cache.addCopy(in.Ref, c.Client.URL()+" "+string(c.Footage.InputDir)+" "+value, remover(c.Client, c.Footage.InputDir, value))
	}
	if done != nil {
		done[key] = value
	}
	return value, nil
}

// placeFootage copies a blob to ComfyUI and returns its name there.
func (c *Carrier) placeFootage(ctx context.Context, in jobs.Input, folder, name string) (string, error) {
	file, err := c.Blobs.Open(ctx, in.Ref)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // It is only read.
	if dir := c.Footage.InputDir; dir != "" {
		value, err := sendInput(ctx, c.Client, folder, name, strings.NewReader(""))
		if err != nil {
			return "", err
		}
		if err := dir.checkSpace(in.Size); err != nil {
			return "", err
		}
		err = dir.fill(value, readerFunc(func(p []byte) (int, error) {
			if err := context.Cause(ctx); err != nil {
				return 0, err
			}
			return file.Read(p)
		}))
		if !errors.Is(err, errNoPlaceholder) {
			return value, err
		}
		c.Log.Warn("could not copy footage directly; falling back to HTTP upload", "err", err)
	}
	if c.AwaitEarlierJobs != nil {
		if err := c.AwaitEarlierJobs(ctx); err != nil {
			return "", err
		}
	}
	return sendInput(ctx, c.Client, folder, name, file)
}

// remover returns a function that frees the space of one input. ComfyUI has no route that deletes
// a file, so without access to its folder the file is overwritten with an empty one.
func remover(comfyUI *client.Client, dir InputDir, value string) func(context.Context) error {
	if dir != "" {
		return func(context.Context) error { return dir.remove(value) }
	}
	return func(ctx context.Context) error {
		folder, name := path.Split(value)
		_, err := sendInput(ctx, comfyUI, strings.TrimSuffix(folder, "/"), name, strings.NewReader(""))
		return err
	}
}

// checkUploadLimit returns the error that an upload over ComfyUI's limit would get, before
// gigabytes are downloaded for it. If ComfyUI does not report a limit, the upload decides.
func (c *Carrier) checkUploadLimit(ctx context.Context, size int64) error {
	var features struct {
		MaxUpload float64 `json:"max_upload_size"`
	}
	raw, err := c.Client.GetJSON(ctx, "/features")
	if err == nil && json.Unmarshal(raw, &features) == nil && features.MaxUpload > 0 && float64(size) > features.MaxUpload {
		return &client.StatusError{Method: http.MethodPost, Path: "/upload/image", Status: http.StatusRequestEntityTooLarge}
	}
	return nil
}

// untilCancelled returns a context that also ends when the job is cancelled.
func (c *Carrier) untilCancelled(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for !c.Stopping() {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
		cancel(outcome.ErrStopped)
	})
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}
