// Package replies tracks the jobs that are being submitted. The submission service writes to it and the
// sockets read it, so the service doesn't depend on the sockets.
//
// ComfyUI replies to POST /prompt before the job starts. Clients learn the job's ID from that
// reply, and many ignore events for an unknown ID, so they would wait forever for a job that ends
// first. Here a job can start first, above all when the reply waits for a GPU to validate it.
package replies

import (
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// HeadStart is how long a client has to read the reply, which travels on another connection.
const HeadStart = 20 * time.Millisecond

// MaxWait limits the delay if a request stalls. It exceeds the wait for a GPU's validation.
const MaxWait = 4 * time.Second

// Tracker is safe for concurrent use. The zero value is empty.
type Tracker struct {
	pending sync.Map // chan struct{} by submission
	outputs sync.Map // []string by submission
}

type submission struct {
	client string
	job    jobs.ID
}

// Hold delays a job's events on the sockets of the client that is queueing it. Call it before the
// job is committed, and call replied exactly once, whatever the outcome.
func (t *Tracker) Hold(client string, id jobs.ID) (replied func()) {
	key, sent := submission{client, id}, make(chan struct{})
	t.pending.Store(key, sent)
	timer := time.AfterFunc(MaxWait, sync.OnceFunc(func() {
		t.pending.CompareAndDelete(key, sent) // A repeated request may have replaced it.
		close(sent)
	}))
	return func() { timer.Reset(HeadStart) }
}

// Pending returns a channel that is closed once the client has its reply, or nil if it isn't waiting for one.
func (t *Tracker) Pending(client string, id jobs.ID) chan struct{} {
	value, _ := t.pending.Load(submission{client, id})
	sent, _ := value.(chan struct{})
	return sent
}

// Announce records a job's output nodes, where the client's canvas shows why it is waiting. Call it
// before the commit, and then report whether that added the job.
func (t *Tracker) Announce(client string, id jobs.ID, outputs []string) (committed func(added bool)) {
	key := submission{client, id}
	_, repeated := t.outputs.LoadOrStore(key, outputs)
	return func(added bool) {
		if !added && !repeated {
			t.outputs.Delete(key)
		}
	}
}

// TakeOutputs removes and returns a job's announced nodes.
func (t *Tracker) TakeOutputs(client string, id jobs.ID) ([]string, bool) {
	value, _ := t.outputs.LoadAndDelete(submission{client, id})
	outputs, ok := value.([]string)
	return outputs, ok
}
