package workspace

import (
	"context"
	"errors"
	"fmt"
	"image/color"
	"image/png"
	"io"
	"path"
	"slices"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// checkPrompt inverts an image of the colour #102030 and saves it.
const checkPrompt = `{
	"1": {"class_type": "EmptyImage", "inputs": {"width": 16, "height": 16, "batch_size": 1, "color": 1056816}},
	"2": {"class_type": "ImageInvert", "inputs": {"image": ["1", 0]}},
	"3": {"class_type": "SaveImage", "inputs": {"images": ["2", 0], "filename_prefix": "self-check"}}}`

// CheckRelease tests an untried ComfyUI version on which no worker is running. After the workspace
// self-check, it runs a job of ComfyUI's own nodes and checks its events, image and history.
func (h *Host) CheckRelease(ctx context.Context) error {
	if err := h.Ready(ctx); err != nil {
		return err
	}
	if _, err := h.cfg.Client.ObjectInfo(ctx); err != nil {
		return fmt.Errorf("could not read ComfyUI's list of nodes: %w", err)
	}
	clientID := uuid.NewString()
	socket, err := h.cfg.Client.Dial(ctx, clientID, nil)
	if err != nil {
		return fmt.Errorf("could not connect to ComfyUI's WebSocket: %w", err)
	}
	return errors.Join(h.runImageJob(ctx, socket, clientID), socket.Close())
}

func (h *Host) runImageJob(ctx context.Context, socket *client.Socket, clientID string) error {
	if _, err := socket.Read(ctx); err != nil { // ComfyUI sends its status once it has registered the socket.
		return fmt.Errorf("no WebSocket message was received from ComfyUI: %w", err)
	}
	j, err := h.NewJob(uuid.NewString(), "self-check-1")
	if err != nil {
		return err
	}
	defer j.Close()
	if err := j.Begin(ctx); err != nil {
		return err
	}
	request := fmt.Appendf(nil, `{"prompt_id":%s,"client_id":%s,"prompt":%s}`, rawjson.Quote(j.id), rawjson.Quote(clientID), checkPrompt)
	if _, err := h.cfg.Client.Prompt(ctx, request); err != nil {
		return fmt.Errorf("ComfyUI rejected the test job: %w", err)
	}
	image, err := awaitImage(ctx, socket, j.id)
	if err != nil {
		return err
	}
	if err := j.endWhenIdle(ctx); err != nil {
		return err
	}
	if j.History() == nil {
		return errors.New("the test job is missing from ComfyUI's history")
	}
	file, _, err := j.Open(path.Join("output", image.Subfolder, image.Filename))
	if err != nil {
		return fmt.Errorf("the test job's image was not saved in its workspace: %w", err)
	}
	return errors.Join(checkImage(file), file.Close())
}

// awaitImage follows a job's events to its end, and returns the image that they announced.
func awaitImage(ctx context.Context, socket *client.Socket, id string) (comfy.FileItem, error) {
	missing := []string{events.TypeExecutionStart, events.TypeExecuting, events.TypeExecuted, events.TypeExecutionSuccess}
	var executed struct {
		Output struct{ Images []comfy.FileItem }
	}
	for {
		e, err := socket.Read(ctx)
		if err != nil {
			return comfy.FileItem{}, fmt.Errorf("ComfyUI did not send the test job's %s event: %w", missing[0], err)
		}
		if e.Message == nil {
			continue
		}
		if about, _ := e.Message.PromptID(); about != id {
			continue
		}
		var failure events.ExecutionErrorData
		switch e.Message.Type {
		case events.TypeExecuted:
			err = e.Message.Decode(&executed)
		case events.TypeExecutionError:
			err = errors.Join(e.Message.Decode(&failure), errors.New(failure.ExceptionMessage))
		}
		if err != nil {
			return comfy.FileItem{}, fmt.Errorf("the test job failed: %w", err)
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == e.Message.Type })
		switch {
		case !e.Message.Terminal() && !e.Message.Ends():
		case len(missing) > 0:
			return comfy.FileItem{}, fmt.Errorf("ComfyUI did not send the test job's %s event", missing[0])
		case len(executed.Output.Images) != 1:
			return comfy.FileItem{}, errors.New("the test job's events did not include the image's file name")
		default:
			return executed.Output.Images[0], nil
		}
	}
}

func checkImage(file io.Reader) error {
	image, err := png.Decode(file)
	if err != nil {
		return fmt.Errorf("could not read the test job's image: %w", err)
	}
	got, _ := color.RGBAModel.Convert(image.At(0, 0)).(color.RGBA)
	near := func(got uint8, want int) bool { return int(got) >= want-1 && int(got) <= want+1 } // ComfyUI computes in floating point
	if !near(got.R, 0xef) || !near(got.G, 0xdf) || !near(got.B, 0xcf) {
		return fmt.Errorf("the test job's image has the wrong colour (#%02x%02x%02x instead of #efdfcf)", got.R, got.G, got.B)
	}
	return nil
}
