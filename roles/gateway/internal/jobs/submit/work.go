package submit

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// WorkOf measures a prompt for the estimator. A draft and its full render each have a family of their own, and
// the whole workflow's size. A lead-in keeps the family, and adds its frames. Optional files keep it too.
func WorkOf(g *workflow.Graph) jobs.Work {
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(stages.OwnClasses(g), g.Models()))))
	for _, loader := range saved.LoaderNodes {
		names = slices.DeleteFunc(names, func(name string) bool { return name == loader.Class })
	}
	family := sha256.Sum256([]byte(strings.Join(names, "\n")))
	g = stages.WholeGraph(g)
	size, sampling := g.EstimatedSize(), g.Sampling()
	if lead := stages.LeadInOf(g); lead.Frames > 0 && size.Frames > 0 {
		size.Frames += int64(lead.Frames - 1)
	}
	pixels := float64(max(1, size.Width)) * float64(max(1, size.Height)) * float64(max(1, size.Frames)) * float64(max(1, largest(g, "batch_size")))
	return jobs.Work{
		Family: hex.EncodeToString(family[:8]), Pixels: int64(min(pixels, 1<<53)),
		Steps: cmp.Or(sampling.Passes, sampling.Steps, largest(g, "steps")),
	}
}

// largest returns the largest integer that any node has for an input, or 0.
func largest(g *workflow.Graph, input string) (most int64) {
	for _, n := range g.Nodes {
		if in, ok := n.Input(input); ok {
			if value, err := strconv.ParseInt(string(in.Raw), 10, 64); err == nil {
				most = max(most, value)
			}
		}
	}
	return most
}
