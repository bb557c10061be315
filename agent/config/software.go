package config

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Installs reports whether the agent installs this machine's ComfyUI.
func (c *Config) Installs() bool {
	return c.Has(cluster.GPU) && c.ComfyUIVersion != "" && c.ComfyUIDir == "" && len(c.ComfyUIURLs) == 0
}

// Starts reports whether it starts one.
func (c *Config) Starts() bool { return c.ComfyUIDir != "" || c.Installs() }

// OnCPU reports whether that one does without a GPU.
func (c *Config) OnCPU() bool { return slices.Contains(strings.Fields(c.ComfyUIArgs), "--cpu") }

// Rooms is the folder of all that ComfyUI may see. It lies beside the state folder, which it may not.
func (c *Config) Rooms() string { return c.StateDir + "-comfyui" }

// UsualModels is the models folder of a machine that was given none; "" where ComfyUI's own will do.
func (c *Config) UsualModels() string {
	switch {
	case c.Share != "":
		return filepath.Join(c.Share, "models")
	case c.Installs():
		return filepath.Join(c.Rooms(), "library")
	}
	return ""
}
