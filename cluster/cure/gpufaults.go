package cure

// A GPU that fails its check, or fails during a job.
const (
	GPUCheckFailed Cure = "The GPU is checked again automatically. For details, choose *View log* under Machines > GPUs."
	GPUCheckWarns  Cure = "Most workflows are unaffected. Rehearse the templates on this machine before class."
	EvenSize       Cure = "Use an even width and height, and check the size after any crop or resize node."
	GPUError       Cure = "The usual causes are a node pack, a model that this GPU type doesn't support, or a very large video. If different workflows fail on the same GPU, replace that machine. For the traceback, choose *View log* under Machines > GPUs."
)
