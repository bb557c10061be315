package dashboard

import (
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

// Ledger is what jobs have used, of all that the table still has.
type Ledger struct {
	mu   sync.Mutex
	made time.Time
	used map[cluster.User]status.Used
	paid status.PaidUse

	counted time.Time
	disk    map[cluster.User]int64

	revision uint64
	changed  time.Time // when the totals last may have changed; zero if unknown
}

// ledgerEvery is how often it is made: it reads all rows.
const ledgerEvery = 5 * time.Second

func (l *Ledger) observe(revision uint64, jobsRunning bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if revision != l.revision || jobsRunning {
		l.revision, l.changed = revision, now
	}
}

// isCurrent reports whether totals can be reused. Even unchanged ones expire, because one covers the last 24 hours.
func (l *Ledger) isCurrent(made, now time.Time) bool {
	unchanged := !l.changed.IsZero() && made.After(l.changed)
	return now.Sub(made) < ledgerEvery || unchanged && now.Sub(made) < 10*time.Minute
}

// disks is what everybody's files take.
func (l *Ledger) disks(table func(func(*files.Table)), all []status.Person, now time.Time) map[cluster.User]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCurrent(l.counted, now) {
		return l.disk
	}
	l.counted, l.disk = now, map[cluster.User]int64{}
	table(func(t *files.Table) {
		for _, p := range all {
			l.disk[p.Name] = t.Used(p.Name).Total()
		}
	})
	return l.disk
}

// gpuTime is how long a job has held, or holds, a GPU in its newest attempt.
func gpuTime(j *jobs.Job, now int64) time.Duration {
	end := now
	switch {
	case j.Started == 0, j.NoGPU:
		return 0
	case j.GpuDone > 0:
		end = j.GpuDone
	case j.Ended > 0:
		end = j.Ended
	}
	return time.Duration(max(0, end-j.Started)) * time.Millisecond
}

// People is what each user's jobs have used.
func (l *Ledger) People(each func(func(*jobs.Job) bool), now time.Time) map[cluster.User]status.Used {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCurrent(l.made, now) {
		return l.used
	}
	l.made, l.used, l.paid = now, map[cluster.User]status.Used{}, status.PaidUse{}
	each(func(j *jobs.Job) bool {
		if d := gpuTime(j, now.UnixMilli()); d > 0 && !j.Restored {
			u := l.used[j.ID.User]
			u.Add(d.Milliseconds(), j.Price.Of(d), j.Price.Currency)
			l.used[j.ID.User] = u
			if j.PaidOnly && j.Ended > now.Add(-24*time.Hour).UnixMilli() {
				l.paid.Jobs++
				l.paid.Used.Add(d.Milliseconds(), j.Price.Of(d), j.Price.Currency)
			}
		}
		return true
	})
	return l.used
}
