package reports

import (
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
)

// FullDisks names the online servers that store files, if all of them are too full for another job's
// results. It returns "" if one has room.
func FullDisks(all []Heard, now time.Time) string {
	var names []string
	for i := range all {
		h := &all[i]
		if h.Space == nil || !h.Space.Keeper || now.Sub(h.At) > Fresh {
			continue
		}
		if h.Space.Used < blob.RefuseAt {
			return ""
		}
		names = append(names, h.Member.Name)
	}
	return english.WordSeries(names, "and")
}

// ResultsWaitingSince returns since when a machine's results have waited for disk space, or 0.
func (r *Report) ResultsWaitingSince() int64 {
	for _, w := range r.Wrong {
		if w.Kind == WrongResultsWaiting || w.Kind == WrongResultsExpiring {
			return w.Since
		}
	}
	return 0
}

// DiskIsFull reports whether a worker is out of service because its machine's disk is full.
func DiskIsFull(w status.Worker) bool {
	return w.State == string(gpu.Cordoned) && strings.Contains(w.Detail, gpu.DiskFullReason)
}
