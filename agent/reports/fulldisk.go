package reports

import (
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/blob"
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
