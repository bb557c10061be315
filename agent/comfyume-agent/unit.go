package main

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"

	"github.com/ahelme/comfyume/agent/config/service"
)

type unitCommand struct {
	settingFlags `embed:""`
	Launchd      bool   `help:"Generate a launchd job for macOS instead of a systemd unit."`
	OSUser       string `name:"os-user" placeholder:"NAME" help:"OS user to run the agent as. Default: root if the agent starts ComfyUI or runs a hook command, otherwise comfyume."`
	Memory       string `name:"memory-max" placeholder:"SIZE" help:"Memory limit for the agent and ComfyUI, e.g. 2GiB, or none. Default: half of this machine's memory, or 15/16 of it if the agent starts ComfyUI."`
}

func (c *unitCommand) Run(t *terminal, g *grammar) error {
	values, err := t.settings(c.given(g))
	if err != nil {
		return err
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("could not locate the agent binary: %w", err)
	}
	if real, err := filepath.EvalSymlinks(binary); err == nil {
		binary = real
	}
	unit, err := service.Systemd(values, service.Unit{Binary: binary, User: c.OSUser, Memory: c.Memory})
	if c.Launchd {
		unit, err = service.Launchd(values, binary, t.getenv("HOME"))
	}
	if err != nil {
		return &exit{exitUsage, err.Error()}
	}
	if t.json {
		return t.emit(map[string]any{"unit": unit.Text, "user": unit.User, "notes": unit.Notes})
	}
	fmt.Fprint(t.out, unit.Text)
	if _, err := user.Lookup(unit.User); err != nil && !c.Launchd {
		unit.Notes = append(unit.Notes, fmt.Sprintf("OS user %s does not exist on this machine. Create it with: useradd --system --shell /usr/sbin/nologin %s", unit.User, unit.User))
	}
	for _, note := range unit.Notes {
		fmt.Fprintf(t.err, "note: %s\n", note)
	}
	return nil
}
