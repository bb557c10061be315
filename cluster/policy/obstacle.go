package policy

// Obstacle is why a waiting job has no turn. It is zero if the job has one, or if only the class
// mode, a paused queue or paused GPUs hold it back.
type Obstacle struct {
	Kind ObstacleKind `json:"kind"`
	Name string       `json:"name,omitempty"` // the node class, or the model as jobs name it
	// Lasting is set if the job won't start until someone acts. Look can't know that of what the GPUs
	// lack, which may still be on its way, so the leader decides before it publishes the forecast.
	Lasting bool `json:"lasting,omitempty"`
}

// ObstacleKind classifies an Obstacle.
type ObstacleKind string

// The obstacles that Look finds.
const (
	QueuePaused      ObstacleKind = "queue-paused"
	OwnerPaused      ObstacleKind = "owner-paused"
	GPUTimeSpent     ObstacleKind = "gpu-time-spent"
	InputUnreachable ObstacleKind = "input-unreachable"
	NoGPUOnline      ObstacleKind = "no-gpu"
	NeedsMemory      ObstacleKind = "needs-memory"
	NeedsNode        ObstacleKind = "needs-node"
	NeedsModel       ObstacleKind = "needs-model"
	NeedsSafeComfyUI ObstacleKind = "needs-safe-comfyui" // for a paid job
	NoSuitableGPU    ObstacleKind = "no-suitable-gpu"
)

// The obstacles that the leader derives from NeedsModel and NoGPUOnline.
const (
	ModelDownloading ObstacleKind = "model-downloading" // also queued, or being retried
	ModelDenied      ObstacleKind = "model-denied"      // its source wants a token or an accepted licence
	ModelUnlinked    ObstacleKind = "model-unlinked"
	ModelFailed      ObstacleKind = "model-failed" // its download failed in another way
	ModelUnusable    ObstacleKind = "model-unusable"
	LeftOver         ObstacleKind = "left-over" // from a class that has ended
)
