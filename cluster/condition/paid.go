package condition

import "github.com/ahelme/comfyume/cluster/status"

// Classes that use paid services.
var (
	PaidCallsResent = declare(Kind{
		Code: "paid-calls-resent", Level: status.Warn, Check: "ComfyUI",
		Title:   "Paid nodes can be charged twice",
		Summary: "ComfyUI {value} resends a paid request after a network error, and Comfy.org can charge for each attempt.",
		Advice:  "Update to ComfyUI 0.37.0 or later under Machines > Software.", Button: viewInstallations, CausedBy: []*Kind{CourseEnded},
	})
	JobsNeedGPU = declare(Kind{
		Code: "jobs-need-gpu", Level: status.Warn, Blocks: status.BlocksSomeJobs, Notify: notifyJobsBlocked,
		Title:   "Some jobs need a GPU",
		Summary: "Some waiting jobs need a GPU, and none is available ({value}). Jobs that only call a paid service aren't affected.",
		Advice:  "Add a GPU, or cancel those jobs.",
		Button:  addMachine, Alternative: viewBlockedJobs,
	})
)
