package reports

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
)

// FullDisks names the online servers that store files and are too full for another job's results.
// It returns "" if enough others have room.
func FullDisks(all []Heard, now time.Time) string {
	var names []string
	missing := copiesRequired(all, now)
	for i := range all {
		h := &all[i]
		if h.Space == nil || !h.Space.Keeper || now.Sub(h.At) > Fresh {
			continue
		}
		if h.Space.Used >= blob.RefuseAt {
			names = append(names, h.Member.Name)
		} else if missing--; missing == 0 {
			return ""
		}
	}
	return english.WordSeries(names, "and")
}

// copiesRequired is the highest --blob-ack of the online GPU machines. While none is online, the
// offline ones count, so that a machine which stopped because of the hold is not started again.
func copiesRequired(all []Heard, now time.Time) int {
	online, offline := 0, 1
	for i := range all {
		switch h := &all[i]; {
		case len(h.Workers) == 0:
		case now.Sub(h.At) > Fresh:
			offline = max(offline, h.BlobAck)
		default:
			online = max(online, h.BlobAck, 1)
		}
	}
	return cmp.Or(online, offline)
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

// OwnDiskFull reports whether a GPU machine's own disk is full.
func (r *Report) OwnDiskFull() bool {
	return slices.ContainsFunc(r.Wrong, func(w Wrong) bool { return w.Kind == WrongDiskFull })
}

// DiskIsFull reports whether a worker is out of service because its machine's disk is full.
//
// Deprecated: Use Report.OwnDiskFull, which does not depend on the wording of the worker's status.
func DiskIsFull(w status.Worker) bool {
	return w.State == string(gpu.Cordoned) && strings.Contains(w.Detail, gpu.DiskFullReason)
}
