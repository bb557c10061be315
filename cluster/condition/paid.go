package condition

import "github.com/ahelme/comfyume/cluster/status"

const safeComfyUIAdvice = "Upgrade that machine's agent, and let it start ComfyUI instead of attaching to a running one. Or add another machine."

// Classes that use paid services.
var (
	PaidCallsResent = declare(Kind{
		Code: "paid-calls-resent", Level: status.Warn, Check: "ComfyUI",
		Title:   "Paid nodes can be charged twice",
		Summary: "ComfyUI {value} resends a paid request after a network error, and Comfy.org can charge for each attempt.",
		Advice:  "Update to ComfyUI 0.37.0 or later under Machines > Software.", Button: viewInstallations, CausedBy: []*Kind{CourseEnded},
	})
	PaidJobsBarred = declare(Kind{
		Code: "paid-jobs-barred", Level: status.Warn, Check: "ComfyUI",
		Title:   "A machine can't run paid jobs",
		Summary: "{node} gets no paid jobs, because its ComfyUI {value} could keep spending credits after Stop or a failure.",
		Advice:  safeComfyUIAdvice, Button: addMachine, CausedBy: []*Kind{CourseEnded},
	})
	JobsNeedSafeComfyUI = declare(Kind{
		Code: "jobs-need-safe-comfyui", Level: status.Warn, Blocks: status.BlocksSomeJobs, Notify: notifyJobsBlocked,
		Title:   "Paid jobs are on hold",
		Summary: "Paid jobs are waiting, because the available ComfyUI (0.48 or later) could keep spending credits after Stop or a failure.",
		Advice:  safeComfyUIAdvice, Button: addMachine, Alternative: viewBlockedJobs,
	})
	JobsNeedGPU = declare(Kind{
		Code: "jobs-need-gpu", Level: status.Warn, Blocks: status.BlocksSomeJobs, Notify: notifyJobsBlocked,
		Title:   "Some jobs need a GPU",
		Summary: "Some waiting jobs need a GPU, and none is available ({value}). Jobs that only call a paid service aren't affected.",
		Advice:  "Add a GPU, or cancel those jobs.",
		Button:  addMachine, Alternative: viewBlockedJobs,
	})
)
