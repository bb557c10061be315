// Package localsetup shows the progress of ComfyUI's installation in the terminal of a --dev workshop,
// and then suggests a first template.
package localsetup

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/agent/internal/officialtemplates"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	pollInterval = time.Second
	// reminderInterval is how often a phase that is still running is mentioned again.
	reminderInterval = time.Minute
	// installSize is roughly what ComfyUI needs with PyTorch for CUDA, in bytes.
	installSize = 8e9
)

// API reads JSON from the agent's admin API.
type API interface {
	Get(ctx context.Context, path string, out any) error
}

// Follow prints each phase and failure of the setup. It returns once ComfyUI is ready or ctx ends.
func Follow(ctx context.Context, out io.Writer, api API, cfg *config.Config) {
	show := func(text string) { _, _ = io.WriteString(out, text) } // A closed terminal must not stop the agent.
	show("\n")
	if !software.Installer(cfg).HasRelease() {
		capacity, spare := folder.Space(cfg.StateDir)
		show(introduction(capacity, spare))
	}
	var shown string
	var began, printed time.Time
	for software.Rest(ctx, pollInterval) {
		var plan status.Plan
		if api.Get(ctx, "/api/plan", &plan) != nil || len(plan.Machines) == 0 {
			continue // The agent is still starting.
		}
		machine := plan.Machines[0]
		if machine.Phase == operations.Ready {
			show(fmt.Sprintf("ComfyUI %s is ready.\n%s", machine.Version, nextStep(ctx, api)))
			return
		}
		switch current := fmt.Sprint(machine.Phase, machine.Failed, machine.Lines); {
		case machine.Phase == operations.Models && !machine.Failed && !strings.Contains(machine.Words, " of "):
			// Every start passes through this phase, but only a download reports "1 GB of 7 GB".
		case current != shown:
			shown, began, printed = current, time.Now(), time.Now()
			show(describe(machine.Task))
		case !machine.Failed && time.Since(printed) >= reminderInterval:
			printed = time.Now()
			show(fmt.Sprintf("  Still %s (%.0f min)\n", activity(machine.Task), time.Since(began).Minutes()))
		}
	}
}

// introduction says what the first installation needs. A capacity of 0 means that the free space is unknown.
func introduction(capacity, spare int64) string {
	text := fmt.Sprintf("Installing ComfyUI, which needs up to %s of disk space, plus room for models.\n"+
		"If you stop with Ctrl+C, the next start reuses the finished downloads.\n", humanize.Bytes(installSize))
	if capacity > 0 && spare < installSize {
		text += fmt.Sprintf("Warning: only %s is available on this disk. Free some space, or the installation may fail.\n", humanize.Bytes(uint64(max(0, spare))))
	}
	return text
}

// activity leaves out the remark that a phase is slow, which is judged by a data centre's connection.
func activity(t status.Task) string {
	words, _, _ := strings.Cut(t.Words, " for ")
	return words
}

func describe(t status.Task) string {
	if !t.Failed {
		return fmt.Sprintf("  Setup: %s\n", activity(t))
	}
	advice := "The setup retries automatically. Fix the problem above, or press Ctrl+C to stop."
	if t.Phase == operations.Driver {
		advice = "Install your GPU's driver, or press Ctrl+C and run one of these:\n" +
			"    make run                                               simulated images\n" +
			"    make run COMFYUI=latest RUN_ARGS=--comfyui-args=--cpu  real images, very slowly"
	}
	return fmt.Sprintf("  Setup %s:\n    %s\n  %s\n", t.Words, strings.Join(t.Lines, "\n    "), advice)
}

func nextStep(ctx context.Context, api API) string {
	var view status.View
	if api.Get(ctx, "/api/status", &view) == nil && slices.ContainsFunc(view.Templates, status.Template.InCourse) {
		return "Open the Participant link to make a take.\n"
	}
	var listing officialtemplates.Listing
	if api.Get(ctx, "/api/templates/official", &listing) == nil {
		for _, e := range listing.Templates {
			if e.Name == listing.Starter {
				return fmt.Sprintf("Open the Instructor link and select \"Try a small template\" to add %s, a %s download.\n", e.Title, humanize.Bytes(uint64(e.Size)))
			}
		}
	}
	return "Open the Instructor link and select \"Add a template\".\n"
}
