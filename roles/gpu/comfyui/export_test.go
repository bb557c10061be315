package comfyui

import (
	"log/slog"
	"os"
)

// NewPollingPool is NewMemoryPool without a change to this process's cgroup.
func NewPollingPool(limit int64, log *slog.Logger) *MemoryPool {
	return newMemoryPool(os.DirFS("/"), limit, log)
}
