package doctor

import (
	"context"
	"errors"
	"os/exec"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/sensors"
)

// gpuTimeout ends before the limit for all checks, so that a slow tool is not reported as a hang.
const gpuTimeout = within - time.Second

var errSlowGPUTool = errors.New("the GPU tool timed out")

// gpuTools are the two queries that the driver check makes.
type gpuTools struct {
	cards  func(context.Context) ([]sensors.GPU, sensors.Tool, error)
	banner func(context.Context) []byte // the output of nvidia-smi without arguments
}

func installedGPUTools() gpuTools {
	return gpuTools{cards: sensors.Reader{}.Read, banner: func(ctx context.Context) []byte {
		cmd := exec.CommandContext(ctx, "nvidia-smi")
		cmd.WaitDelay = time.Second
		out, _ := cmd.Output() // Without output, the CUDA version is unknown.
		return out
	}}
}

// query returns the GPUs and the driver's CUDA version ("CUDA 12.8"), or the tool's name if that is
// unknown. Without persistence mode each call of nvidia-smi takes seconds, so both run concurrently.
func (g gpuTools) query(ctx context.Context) ([]sensors.GPU, string, error) {
	ctx, cancel := context.WithTimeout(ctx, gpuTimeout)
	defer cancel()
	banner := make(chan []byte, 1)
	go func() { banner <- g.banner(ctx) }()
	cards, tool, err := g.cards(ctx)
	driver := string(tool)
	if err == nil && len(cards) > 0 && tool == sensors.NVIDIA {
		select {
		case out := <-banner:
			driver = sensors.DriverName(tool, out)
		case <-ctx.Done(): // A process that is stuck in the driver can't be killed.
		}
	}
	if ctx.Err() != nil {
		return nil, string(tool), errSlowGPUTool
	}
	return cards, driver, err
}
