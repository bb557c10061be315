package survey

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// enterAgain is after how long what did not change is entered all the same: the
// workshop may have forgotten this machine meanwhile.
const enterAgain = 30 * time.Minute

// Registry enters one worker and what its ComfyUI can do.
type Registry struct {
	Worker models.Worker // its ID and Node
	Blobs  blob.Store    // of this machine
	Keep   func(ctx context.Context, ref cluster.Ref) error
	Enter  func(ctx context.Context, w models.Worker) error
	Log    *slog.Logger

	digest  string    // of what was last entered
	entered time.Time // when that was
	expired atomic.Bool
}

// Expire makes the next Register send everything again. It may be called concurrently.
func (r *Registry) Expire() { r.expired.Store(true) }

// Register stores the capabilities and enters them. Free memory moves with
// every look, so it does not count as a change.
func (r *Registry) Register(ctx context.Context, stats comfy.SystemStats, caps *inventory.Capabilities) error {
	steady := *caps
	steady.SystemStats = withoutFree(stats)
	raw, err := json.Marshal(&steady)
	if err != nil {
		return fmt.Errorf("could not report ComfyUI's capabilities: %w", err)
	}
	sum := sha256.Sum256(raw)
	digest := hex.EncodeToString(sum[:])
	if r.expired.Swap(false) {
		r.digest = ""
	}
	if digest == r.digest && time.Since(r.entered) < enterAgain {
		return nil
	}
	if len(caps.Withheld) > 0 {
		r.Log.Warn("hiding node types whose definitions reveal participants' private models", "nodes", caps.Withheld)
	}
	packed, err := caps.Encode()
	if errors.Is(err, rawjson.ErrTooLarge) { // jobs need its nodes and models; pages do without the rest
		r.Log.Warn("ComfyUI's list of nodes and models is too large; omitting model previews and frontend scripts", "err", err)
		packed, err = caps.Lean().Encode()
	}
	if err != nil {
		return fmt.Errorf("could not report ComfyUI's capabilities: %w", err)
	}
	ref, size, err := r.Blobs.Put(ctx, bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return fmt.Errorf("could not store ComfyUI's capabilities: %w", err)
	}
	if err := r.Keep(ctx, ref); err != nil {
		return fmt.Errorf("could not store ComfyUI's capabilities: %w", err)
	}
	row := r.Worker
	row.Version, row.Caps, row.CapsSize = stats.System.ComfyUIVersion, ref, size
	if len(stats.Devices) > 0 {
		row.Device, row.VRAM = stats.Devices[0].Name, stats.Devices[0].VRAMTotal
	}
	if err := r.Enter(ctx, row); err != nil {
		return fmt.Errorf("could not register the GPU: %w", err)
	}
	r.digest, r.entered = digest, time.Now()
	r.Log.Info("registered ComfyUI", "version", row.Version, "device", row.Device, "capabilities", ref.Short())
	return nil
}
