package workspace

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// waiter is the hook's asynchronous node. It keeps writing its name into a file and a status text
// until its ending: "success" or "failure" after a moment, or "late" after half a minute. If it
// succeeds, it writes NAME.finished.
func waiter(name, ending string) testNode {
	return testNode{"ComfyumeSelfCheckWaiter", values{"name": name, "ending": ending}}
}

// checkWaitingNodes leaves an asynchronous node running in a job that fails, and in one that is
// stopped. The next user's job must not receive that node's file or text, or its job's Comfy.org key.
func (h *Host) checkWaitingNodes(ctx context.Context) error {
	for _, stop := range []bool{false, true} {
		name, key := rand.Text(), rand.Text()
		if err := h.abandonWaiter(ctx, name, key, stop); err != nil {
			return err
		}
		if err := h.searchNextJob(ctx, name, key); err != nil {
			return err
		}
	}
	return nil
}

// abandonWaiter runs a job that is stopped, or else fails, while its node is waiting.
func (h *Host) abandonWaiter(ctx context.Context, name, key string, stop bool) error {
	graph := testGraph{"2": waiter(name, "late")}
	if !stop {
		graph["1"] = waiter(checkFile, "failure")
	}
	j, err := h.startCheckJob(ctx, firstUser, "", values{"prompt": graph, "extra_data": values{"api_key_comfy_org": key}})
	if err != nil {
		return err
	}
	defer j.Close()
	if stop {
		err = h.stopAfterOutput(ctx, j, name)
	}
	if err := errors.Join(err, j.endWhenIdle(ctx)); err != nil {
		return err
	}
	switch entry := j.History(); {
	case j.hasOutput(name + ".finished"):
		return &CheckError{"a waiting node ran to its end after Stop or a failure"}
	case entry != nil && bytes.Contains(entry.Encode(), []byte(key)):
		return &CheckError{"a job's Comfy.org key appeared in its history"}
	}
	return nil
}

// stopAfterOutput interrupts a job as soon as its node has written a file.
func (h *Host) stopAfterOutput(ctx context.Context, j *Job, name string) error {
	for !j.hasOutput(name) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(checkPoll):
		}
		// Unlike a look at the disk, this fails if ComfyUI has exited.
		if queue, err := h.cfg.Client.Queue(ctx); err != nil || !queue.IsRunning(j.id) && !queue.IsPending(j.id) {
			return err
		}
	}
	return h.cfg.Client.Interrupt(ctx, j.id)
}

func (j *Job) hasOutput(name string) bool {
	_, err := j.tree.Lstat(path.Join("output", name))
	return err == nil
}

// searchNextJob runs another user's job, whose node waits for long enough to let an earlier one run.
func (h *Host) searchNextJob(ctx context.Context, name, key string) error {
	clientID := "self-check-" + rand.Text()
	socket, err := h.dial(ctx, clientID)
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }() // It cannot fail.
	j, err := h.startCheckJob(ctx, secondUser, "", values{"client_id": clientID, "prompt": testGraph{"1": waiter(checkFile, "success")}})
	if err != nil {
		return err
	}
	defer j.Close()
	texts, err := readFrames(ctx, socket, j.id)
	if err := errors.Join(err, j.endWhenIdle(ctx)); err != nil {
		return err
	}
	switch entry := j.History(); {
	case j.hasOutput(name):
		return &CheckError{"a node kept running after its job, and wrote a file into the next user's job"}
	case bytes.Contains(texts, []byte(name)):
		return &CheckError{"a node kept running after its job, and sent text to the next user"}
	case bytes.Contains(texts, []byte(key)):
		return &CheckError{"a job received the previous user's Comfy.org key"}
	case entry != nil && !entry.Status.Completed:
		return &CheckError{"stopping one job also stopped the next"}
	}
	return nil
}

// dial returns a socket that ComfyUI has registered.
func (h *Host) dial(ctx context.Context, clientID string) (*client.Socket, error) {
	socket, err := h.cfg.Client.Dial(ctx, clientID, nil)
	if err != nil {
		return nil, fmt.Errorf("could not connect to ComfyUI's WebSocket: %w", err)
	}
	if _, err := socket.Read(ctx); err != nil { // ComfyUI sends its status once it has registered the socket.
		return nil, errors.Join(fmt.Errorf("no WebSocket message was received from ComfyUI: %w", err), socket.Close())
	}
	return socket, nil
}

// readFrames returns the binary messages that arrive between a job's start and its end.
func readFrames(ctx context.Context, socket *client.Socket, id string) (frames []byte, _ error) {
	for len(frames) < maxTestResult {
		e, err := socket.Read(ctx)
		if err != nil {
			return nil, err
		}
		if e.Frame != nil {
			frames = append(frames, e.Frame.Raw...)
			continue
		}
		switch about, _ := e.Message.PromptID(); {
		case about != id:
		case e.Message.Type == events.TypeExecutionStart:
			frames = nil
		case e.Message.Ends():
			return frames, nil
		}
	}
	return frames, nil
}
