package workspace

import (
	"context"
	_ "embed" // for hook.py
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/roles/comfy"
)

//go:embed hook.py
var hookSource []byte

//go:embed comfyume_node_ids.py
var nodeIDsSource []byte

//go:embed comfyume_frames.py
var framesSource []byte

//go:embed comfyume_loras.py
var lorasSource []byte

//go:embed comfyume_tasks.py
var tasksSource []byte

// HookName is the file name of the custom node that works with the Host.
const HookName = "comfyume_workspace.py"

type beginRequest struct {
	ID        string            `json:"id"`
	Dir       string            `json:"dir"`
	Keys      map[string]string `json:"keys"`
	Other     string            `json:"other"`
	SelfCheck bool              `json:"self_check,omitempty"`
	// NoFiles is the key of the user's nodes that can name none of the user's files.
	NoFiles string `json:"no_files"`
	// ClearCaches has ComfyUI drop its cached results, node objects and models after the job.
	ClearCaches bool `json:"clear_caches,omitempty"`
}

// report is the hook's summary of a finished job.
type report struct {
	Prompts int                 `json:"prompts"`
	History *comfy.HistoryEntry `json:"history"`
	// Written lists the new files by the node that wrote them.
	Written map[string][]string `json:"written"`
	// Downloads are the periods in which a node used the network with nothing of the user's as input.
	Downloads []period `json:"downloads"`
	// Bypassed names the hook's patches that the job did not call.
	Bypassed []string `json:"bypassed"`
	// FramesUnlimited means that the limit on earlier jobs' frames doesn't work with this ComfyUI's cache.
	FramesUnlimited bool `json:"frames_unlimited"`
	// StillRunning means that one of the job's asynchronous nodes did not end when it was cancelled.
	StillRunning bool `json:"still_running"`
}

// period is a start and an end in Unix nanoseconds.
type period [2]int64

// installHook writes the hook, and the modules that it imports. ComfyUI would load those as custom
// nodes if they shared a folder.
func (h *Host) installHook() error {
	for name, source := range map[string][]byte{
		filepath.Join(h.HookDir(), HookName):                    hookSource,
		filepath.Join(h.runtime, "lib", "comfyume_node_ids.py"): nodeIDsSource,
		filepath.Join(h.runtime, "lib", "comfyume_frames.py"):   framesSource,
		filepath.Join(h.runtime, "lib", "comfyume_loras.py"):    lorasSource,
		filepath.Join(h.runtime, "lib", "comfyume_tasks.py"):    tasksSource,
	} {
		if err := errors.Join(makeDir(filepath.Dir(name), 0o755), os.WriteFile(name, source, 0o600), os.Chmod(name, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

func (h *Host) callBegin(ctx context.Context, request beginRequest) error {
	_, err := h.cfg.Client.PostJSON(ctx, "/comfyume/begin", request)
	return err
}

// callEnd ends the job with that ID, or any job for "". It fails with status 409 while ComfyUI is still running a prompt.
func (h *Host) callEnd(ctx context.Context, id string) (report, error) {
	var r report
	raw, err := h.cfg.Client.PostJSON(ctx, "/comfyume/end", map[string]string{"id": id, "dir": h.live})
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(raw, &r); err != nil {
		return report{}, fmt.Errorf("invalid job report from ComfyUI: %w", err)
	}
	return r, nil
}
