package workspace

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/names"
)

// The users of the release check. The first owns the private files.
const (
	firstUser  cluster.User = "self-check-1"
	secondUser cluster.User = "self-check-2"
)

// releaseCheck is one run of CheckRelease.
type releaseCheck struct {
	host     *Host
	client   *client.Client
	socket   *client.Socket // carries all users' events, as a worker's does
	clientID string
	info     *workflow.ObjectInfo
	rooms    names.Rooms
	secrets  secrets
}

// CheckRelease tests an untried ComfyUI version on which no worker is running. After the workspace
// self-check, one user renders an image and a video from private files and cancels a job. Nothing
// that a second user then receives may name those files, and the second user's own files with the
// same names must give their own results. Like the tested version, it must also keep models between
// jobs and not need strict mode. ComfyUI must not be used after a failure.
func (h *Host) CheckRelease(ctx context.Context) error {
	if err := h.Ready(ctx); err != nil {
		return err
	}
	if fault := h.CacheFault(); fault != "" {
		return fmt.Errorf("it needs strict mode, so %w for every job (%s)", install.ErrReloadsModels, fault)
	}
	c := &releaseCheck{host: h, client: h.cfg.Client, clientID: uuid.NewString(), rooms: names.NewRooms(nil, "self-check"), secrets: newSecrets()}
	var err error
	if c.info, err = c.client.ObjectInfo(ctx); err != nil {
		return fmt.Errorf("could not read ComfyUI's list of nodes: %w", err)
	}
	if c.socket, err = h.dial(ctx, c.clientID); err != nil {
		return err
	}
	defer func() { _ = c.socket.Close() }() // It cannot fail.
	defer h.discard(h.plantedDir())
	for _, step := range []func(context.Context) error{c.plant, c.checkFirstUploads, c.checkCancel, c.checkPrivacy, c.checkSecondUploads, c.checkModelCache} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkCancel interrupts a job of many slow nodes as soon as it starts. On a busy machine the job
// could finish first, so it is tried more than once.
func (c *releaseCheck) checkCancel(ctx context.Context) error {
	const attempts, size, steps = 3, 768, 60
	for attempt := range attempts {
		graph := testGraph{"0": emptyImage(size, 1, attempt)} // a new colour, so that nothing is cached
		for i := 1; i <= steps; i++ {
			graph[strconv.Itoa(i)] = testNode{"ImageScale", values{
				"image": link(strconv.Itoa(i - 1)), "upscale_method": "lanczos", "width": size - i, "height": size - i, "crop": "disabled",
			}}
		}
		graph["preview"] = testNode{"PreviewImage", values{"images": link(strconv.Itoa(steps))}}
		if _, err := c.run(ctx, testJob{name: "cancelled job", user: firstUser, graph: graph, cancel: true}); !errors.Is(err, errNotCancelled) {
			return err
		}
	}
	return errNotCancelled
}

func emptyImage(size, frames, colour int) testNode {
	return testNode{"EmptyImage", values{"width": size, "height": size, "batch_size": frames, "color": colour}}
}
