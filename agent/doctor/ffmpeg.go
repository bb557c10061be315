package doctor

import (
	"context"
	"os/exec"
	"runtime"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

const (
	faultNoFFmpeg         fault = "no-ffmpeg"
	faultUnisolatedFFmpeg fault = "unisolated-ffmpeg"
)

// ffmpeg finds a gateway that can't extract frames or render cuts.
func (p *patient) ffmpeg(context.Context) []sign {
	if !p.Has(cluster.Gateway) {
		return nil
	}
	const effect = "so participants can't continue from a frame or render a cut"
	for _, program := range []string{"ffmpeg", "ffprobe"} {
		if _, err := exec.LookPath(program); err != nil {
			return ill(faultNoFFmpeg, "%s is not installed, %s", program, effect)
		}
	}
	if runtime.GOOS != "linux" || sandbox.CheckLandlock() == nil {
		return nil
	}
	if users, err := sandbox.FindUsers(""); err != nil || users.Ours() || p.user != "" && p.user != "root" {
		return ill(faultUnisolatedFFmpeg, "ffmpeg can't be isolated without Landlock, %s", effect)
	}
	return nil
}
