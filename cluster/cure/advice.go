package cure

// Advice returns the instructor's wording of a cure for a failed job, a refused request or a failed
// installation. It is "" if the cure itself can be followed without a terminal. Conditions have
// their own advice, in package condition.
func (c Cure) Advice() string { return advice[c] }

var advice = map[Cure]string{
	MoreRAM:          "Use fewer frames, a lower resolution or a smaller model, or run the job on a machine with more RAM.",
	ModelPermissions: "Ask your administrator to make the model file readable on the GPU machine.",
	GPUDisk:          "Remove unused models under Setup > Templates, or give the GPU machine a larger disk.",
	RaiseUploadMax:   "Use a smaller file, or ask your administrator to raise ComfyUI's upload limit on the GPU machine.",

	QueueFull:   "The queue will accept jobs again once some of the waiting jobs have started. To raise the overall limit, open Workshop settings.",
	MoreQueued:  "They can queue again when one of their jobs finishes. To raise their limit, choose Limits in their panel.",
	MoreGPUTime: "GPU time is counted over a rolling 24 hours, so their allowance recovers gradually. To raise their limit, choose Limits in their panel.",
	MoreDisk:    "They can delete files on their My files page. To raise their storage quota, choose Limits in their panel.",
	SmallerFile: "Ask the participant to use a smaller file.",
	Defect:      "This is an unexpected server error. If it happens again, give the error ID to your administrator.",

	OtherImage:      "Setup will retry automatically. If it keeps failing, rent a machine with Ubuntu 22.04 or 24.04.",
	UnwritableShare: "Ask your administrator to make the shared volume writable. Setup will retry automatically.",
	SeeModels:       "See Setup > Templates for the models that couldn't be downloaded.",
	Doctor:          "To find the cause, open Needs attention and choose Check readiness.",
	TryNewest:       "To try the newest release again, choose Update and enter latest.",
}
