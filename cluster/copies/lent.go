package copies

import (
	"io"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// lent is what machines that only run jobs have brought here and no row of the table
// names. All of it goes away by itself, days later: until then one of them may take
// half of the room that is left, so that it fills nobody's disk.
type lent struct {
	named func(cluster.Ref) bool // by a row of the table
	mu    sync.Mutex
	of    map[cluster.NodeID][]lentFile
}

type lentFile struct {
	ref  cluster.Ref
	size int64
	at   time.Time
}

// Bounds of lent: a file is swept within lentFor, and leastLent is always possible.
const (
	lentFor   = 3 * 24 * time.Hour
	leastLent = 1 << 30
	mostLent  = 10_000 // files that are remembered of one machine
)

// room is how many bytes a machine may bring, of those that are left here.
func (l *lent) room(node cluster.NodeID, left int64, now time.Time) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	mine := slices.DeleteFunc(l.of[node], func(f lentFile) bool { return now.Sub(f.at) > lentFor || l.named != nil && l.named(f.ref) })
	if l.of == nil {
		l.of = map[cluster.NodeID][]lentFile{}
	}
	l.of[node] = mine
	if len(mine) >= mostLent {
		return 0
	}
	sum := int64(0)
	for _, f := range mine {
		sum += f.size
	}
	return max(0, max(leastLent, (left+sum)/2)-sum)
}

func (l *lent) note(node cluster.NodeID, ref cluster.Ref, size int64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(l.of[node], func(f lentFile) bool { return f.ref == ref }) {
		l.of[node] = append(l.of[node], lentFile{ref, size, now})
	}
}

// atMost reads at most left bytes, and refuses what is over that.
type atMost struct {
	io.Reader
	left int64
}

func (r *atMost) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p[:min(int64(len(p)), r.left+1)])
	if r.left -= int64(n); r.left < 0 {
		return 0, cluster.Errorf(cluster.TooLarge, "this upload would exceed the GPU machine's quota for files not yet linked to a job")
	}
	return n, err
}
