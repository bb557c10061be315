package gpu

import (
	"errors"
	"path"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// explainCrash replaces the error of a job whose ComfyUI was killed for using too much memory. The
// job gets one more attempt, because a fresh ComfyUI holds nobody else's models. A third would only
// make everyone wait for another restart.
func (a *attempt) explainCrash(err error, generation int) error {
	given, ok := errors.AsType[*outcome.GivenUp](err)
	killed := a.w.cfg.KilledForMemory
	if !ok || !given.Strike || killed == nil || !killed(generation) {
		return err
	}
	if a.Row.Strikes == 0 {
		return outcome.GiveUp(true, jobs.WhyOutOfRAM)
	}
	a.over = false // Otherwise the refusal would be taken to mean that ComfyUI is healthy.
	return outcome.Refuse("out_of_system_memory", jobs.WhyTooLargeForRAM)
}

// explainUnreadableModel replaces the error of a job that failed because ComfyUI may not read one of
// its models. The safetensors library reports that as a missing file.
func (a *attempt) explainUnreadableModel(end outcome.Ending) outcome.Ending {
	if end.Failure == nil {
		return end
	}
	message, denied := string(end.Failure.Message), a.w.cfg.ModelDenied
	for _, model := range a.Row.Models {
		if !strings.Contains(message, path.Base(model)) {
			continue
		}
		if strings.Contains(message, "Permission denied") || strings.Contains(message, "No such file") && denied != nil && denied(model) {
			return a.Failed(jobs.Failure{Type: "model_permissions", Message: jobs.Because(jobs.WhyModelDenied, model), NodeID: end.Failure.NodeID, NodeType: end.Failure.NodeType})
		}
	}
	return end
}

// explainOddSize replaces the error of a job whose video has an odd width or height. ComfyUI checks the
// size only when it transcodes a file. For generated frames x264 refuses to open, and PyAV reports that
// as FFmpeg's AVERROR_EXTERNAL without the reason.
func (a *attempt) explainOddSize(end outcome.Ending) outcome.Ending {
	if end.Failure == nil {
		return end
	}
	message := string(end.Failure.Message)
	refused := strings.Contains(message, "[Errno 542398533]") && strings.Contains(message, "avcodec_open2") && strings.Contains(message, "libx264")
	if !refused && !strings.Contains(message, "output requires even dimensions") {
		return end
	}
	return a.Failed(jobs.Failure{Type: "odd_frame_size", Message: jobs.Because(jobs.WhyOddSize), NodeID: end.Failure.NodeID, NodeType: end.Failure.NodeType})
}

// explainNaN replaces the error of a job whose audio has NaN samples, and no longer blames the node
// that saves it. The AAC encoder rejects them with EINVAL, and only some PyAV versions give its reason.
func (a *attempt) explainNaN(end outcome.Ending) outcome.Ending {
	if end.Failure == nil {
		return end
	}
	message := string(end.Failure.Message)
	if !strings.Contains(message, "Invalid argument: 'avcodec_send_frame()'") && !strings.Contains(message, "Input contains (near) NaN") {
		return end
	}
	return a.Failed(jobs.Failure{Type: "nan_values", Message: jobs.Because(jobs.WhyNaN)})
}
