package gpus

import (
	"path/filepath"

	"github.com/shirou/gopsutil/v4/mem"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// workspaces returns how the ComfyUIs that this machine starts keep users' jobs apart.
func (f *Fleet) workspaces() *comfyui.Workspaces {
	w := &comfyui.Workspaces{
		Landlock: f.usesLandlock(), Hidden: append(f.cfg.KeepFolders(), f.cfg.StateDir),
		PrivateModels: f.own, MemoryLimit: config.MemoryLimit("/"),
	}
	if len(f.own) == 0 { // An attached ComfyUI on this machine needs them in the shared folders.
		w.PrivateModels = f.cfg.ModelDirs
		if f.cfg.ComfyUIDir != "" && len(w.PrivateModels) == 0 {
			w.PrivateModels = []string{filepath.Join(f.cfg.ComfyUIDir, "models")}
		}
	}
	if f.cfg.Share != "" {
		w.Share = filepath.Join(f.cfg.Share, "pack-downloads")
	}
	if memory, err := mem.VirtualMemory(); err == nil {
		w.Memory = int64(memory.Total)
	}
	return w
}
