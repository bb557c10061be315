package recommend

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Cautious assumptions. No download has been timed at Verda.
const (
	downloadPerMinute = 6 * typed.GB // 100 MB/s
	assumedMainModel  = 30 * typed.GB
	assumedOtherModel = 2 * typed.GB
)

// Download describes setting up a machine without the shared volume.
type Download struct {
	Bytes       int64
	Time        time.Duration // in whole minutes
	Unavailable []string      // titles of the templates that can't run there
}

// WithoutVolume estimates what a machine without the shared volume must download.
func (w Workload) WithoutVolume() Download {
	d := Download{Bytes: w.download, Time: time.Duration((w.download+downloadPerMinute-1)/downloadPerMinute) * time.Minute}
	for _, t := range w.templates {
		if t.needsVolume {
			d.Unavailable = append(d.Unavailable, t.title)
		}
	}
	return d
}

// NeedsVolume reports whether there are templates, and none of them can run without the shared volume.
func (w Workload) NeedsVolume() bool {
	return len(w.templates) > 0 && len(w.WithoutVolume().Unavailable) == len(w.templates)
}

// hasSource reports whether a model can come from its link, the model bucket, the server, or
// an online machine that isn't rented.
func hasSource(m status.Model, renting operations.Renting) bool {
	return m.Kept || m.InBucket || m.Link != "" && !m.NoAccess && !m.NeedsToken || slices.ContainsFunc(m.Copies, func(c status.ModelCopy) bool {
		return (c.State == status.ModelVerified || c.State == status.ModelUnverified) && renting.TypeOf(c.Name) == ""
	})
}

func downloadSize(m status.Model) int64 {
	switch size := sizeOf(m); {
	case size > 0:
		return size
	case slices.Contains(mainFolders, m.Folder):
		return assumedMainModel
	}
	return assumedOtherModel
}
