package gpu_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/transfer"
)

// faultyDisk refuses writes with the code that is set, and counts the refusals.
type faultyDisk struct {
	code     atomic.Value
	refusals atomic.Int64
}

func (d *faultyDisk) write() error {
	code, _ := d.code.Load().(cluster.Code)
	if code == "" {
		return nil
	}
	d.refusals.Add(1)
	return cluster.Errorf(code, "refused")
}

type faultyStore struct {
	blob.Store
	disk *faultyDisk
}

func (s faultyStore) Put(ctx context.Context, r io.Reader, size int64) (blob.Ref, int64, error) {
	if err := s.disk.write(); err != nil {
		_, _ = io.CopyN(io.Discard, r, 10) // A disk can fill up in the middle of a file.
		return "", 0, err
	}
	return s.Store.Put(ctx, r, size)
}

type faultyDepot struct {
	transfer.Here
	disk *faultyDisk
}

func (d faultyDepot) Keep(context.Context, jobs.Lease, cluster.Ref) error { return d.disk.write() }

// eventually polls, for conditions that no change of the queue announces.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for limit := time.Now().Add(2 * patience); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// withWaitingResult runs a test once a job has rendered and its result has found a disk full.
func withWaitingResult(t *testing.T, test func(*testing.T, *bench, *faultyDisk, jobs.ID)) {
	for name, local := range map[string]bool{"own disk": true, "server": false} {
		t.Run(name, func(t *testing.T) {
			onBothBackends(t, func(t *testing.T, be backend) {
				disk := &faultyDisk{}
				b := startSketch(t, be).bench(func(c *gpu.Config) {
					if local {
						c.Blobs = faultyStore{c.Blobs, disk}
					} else {
						c.Depot = faultyDepot{transfer.Here{Blobs: c.Blobs}, disk}
					}
				})
				eventually(t, "the worker to register", func() bool { return b.worker.Status().Phase == gpu.Idle })
				disk.code.Store(cluster.NoSpace)
				id := b.submit("p-1", redPicture, nil)
				b.row(id, "the GPU time to be settled", func(j jobs.Job) bool { return j.GpuDone != 0 })
				eventually(t, "the result to wait", func() bool { return !b.worker.AwaitsSpace().Since.IsZero() })
				if wait, s := b.worker.AwaitsSpace(), b.worker.Status(); wait.Local != local || s.Phase != gpu.Storing || s.Progress.Stage.Label() != "Waiting for disk space" {
					t.Errorf("the wait is %+v, and the status %+v", wait, s)
				}
				test(t, b, disk, id)
			})
		})
	}
}

func TestResultWaitsForSpaceAndIsNotRenderedAgain(t *testing.T) {
	withWaitingResult(t, func(t *testing.T, b *bench, disk *faultyDisk, id jobs.ID) {
		since := b.worker.AwaitsSpace().Since
		disk.code.Store(cluster.Unavailable) // the server restarts
		before := disk.refusals.Load()
		eventually(t, "two more tries", func() bool { return disk.refusals.Load() >= before+2 })
		if now := b.worker.AwaitsSpace().Since; !now.Equal(since) {
			t.Errorf("the wait began at %v, and after the restart at %v", since, now)
		}
		disk.code.Store(cluster.Code(""))
		if row := b.ends(id); row.State != jobs.Done || row.Epoch != 1 || row.Strikes != 0 || row.Outputs != 2 {
			t.Errorf("the job ended as %+v", row)
		}
		if next := b.ends(b.submit("p-2", redPicture, nil)); next.State != jobs.Done {
			t.Errorf("the next job is %s", next.State)
		}
	})
}

func TestJobCanBeCancelledWhileItsResultWaits(t *testing.T) {
	withWaitingResult(t, func(t *testing.T, b *bench, _ *faultyDisk, id jobs.ID) {
		if _, err := b.queue.apply(&jobs.Cancel{IDs: []jobs.ID{id}}); err != nil {
			t.Fatal(err)
		}
		if row := b.ends(id); row.State != jobs.Cancelled || row.Strikes != 0 {
			t.Errorf("the job ended as %+v", row)
		}
	})
}

func TestReportsAreRepeatedWhileTheLogsDiskIsFull(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		b := startSketch(t, be).bench(nil)
		tries := map[string]int{}
		b.queue.mu.Lock()
		b.queue.refuse = func(verb string) error {
			if tries[verb]++; tries[verb] > 2 {
				return nil
			}
			return cluster.Errorf(cluster.NoSpace, "the disk is full")
		}
		b.queue.mu.Unlock()
		if row := b.ends(b.submit("p-1", redPicture, nil)); row.State != jobs.Done || row.Epoch != 1 {
			t.Errorf("the job ended as %+v", row)
		}
	})
}

const requeuedForDisk = "requeue strike=false the disk on the GPU machine node is full"

// failingForSpace is a ComfyUI in which every job reports a full disk.
func failingForSpace(t *testing.T, be backend) *scripted {
	s := newScripted(t, be)
	const failure = `{"prompt_id":"ID","node_id":"1","node_type":"Thing","executed":[],"exception_message":"[Errno 28] No space left on device","exception_type":"OSError","traceback":[],"timestamp":3}`
	s.prompt = func(w http.ResponseWriter, id string) {
		s.accept(w, id)
		s.keep(id, `{"prompt":[0,"ID",{},{},["1"]],"outputs":{},"status":{"status_str":"error","completed":false,"messages":[["execution_error",`+failure+`]]},"meta":{}}`)
		s.say(id, sayStart, sayRuns, `{"type":"execution_error","data":`+failure+`}`, sayOver)
	}
	return s
}

func TestJobThatFillsTheGPUMachinesDiskIsRetriedOnceWithoutAStrike(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		b := failingForSpace(t, be).bench(func(c *gpu.Config) { c.Patience.DiskFull = time.Nanosecond })
		row := b.ends(b.submit("p-1", thing, nil))
		if row.State != jobs.Failed || row.Strikes != 0 || !strings.Contains(row.Failure.Message.Say(), "machine node ran out of disk space twice") {
			t.Errorf("the job ended as %+v", row)
		}
		if said := strings.Join(b.queue.said(), "\n"); strings.Count(said, requeuedForDisk) != 1 {
			t.Errorf("the worker reported:\n%s", said)
		}
	})
}

// fillingDepot fills the disk with the first input that it downloads.
type fillingDepot struct {
	transfer.Here
	fetched, full *atomic.Bool
}

func (d fillingDepot) Fetch(context.Context, jobs.Lease, cluster.Ref) error {
	if d.fetched.Swap(true) {
		return nil
	}
	d.full.Store(true)
	return syscall.ENOSPC
}

func TestWorkerWithAFullDiskTakesNoJobsUntilItHasRoom(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		var fetched, full atomic.Bool
		b := startSketch(t, be).bench(func(c *gpu.Config) {
			c.Depot, c.DiskFull, c.Patience.DiskFull = fillingDepot{transfer.Here{Blobs: c.Blobs}, &fetched, &full}, full.Load, time.Nanosecond
		})
		ref, size := b.put(pngOf(t))
		id := b.submit("p-1", `{"1":{"class_type":"LoadImage","inputs":{"image":"a.png"}},"2":{"class_type":"PreviewImage","inputs":{"images":["1",0]}}}`, func(c *jobs.Submit) {
			c.Inputs = []jobs.Input{{Value: "a.png", Name: "a.png", Ref: ref, Size: size}}
		})
		row := b.row(id, "the job to be requeued", func(j jobs.Job) bool { return j.State == jobs.Pending && j.Reason != "" })
		if row.Strikes != 0 || row.Reason != jobs.Because(jobs.WhyGPUDiskFull, "node") || b.worker.CordonedBy(gpu.DiskFull) == "" {
			t.Errorf("the worker is cordoned for %q, and the job is %+v", b.worker.CordonedFor(), row)
		}
		full.Store(false)
		if row := b.ends(id); row.State != jobs.Done {
			t.Errorf("the job ended as %+v", row)
		}
	})
}

// fullServers refuses a job's files until it has room.
type fullServers struct {
	away
	room atomic.Bool
}

func (d *fullServers) Keep(_ context.Context, l jobs.Lease, _ cluster.Ref) error {
	if l == (jobs.Lease{}) || d.room.Load() {
		return nil
	}
	return cluster.Errorf(cluster.NoSpace, "the disk is full")
}

func TestWaitingForSpaceHasNoTimeLimitAndTakesNoFurtherJobs(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		servers := &fullServers{}
		withCUDA(t, be, func(c *cudaComfyUI, cfg *gpu.Config) { cfg.Process, cfg.Depot = c, servers }, func(t *testing.T, _ *cudaComfyUI, b *bench) {
			first := b.submit("p-1", thing, nil)
			b.after(10*time.Minute, first)
			second := b.submit("p-2", thing, nil)
			if row := b.after(3*time.Hour, first); row.State != jobs.Storing || b.after(0, second).Epoch != 0 {
				t.Errorf("after the limit for storing: %q", b.queue.said())
			}
			servers.room.Store(true)
			if row := b.after(10*time.Minute, first); row.State != jobs.Done || row.Epoch != 1 || b.after(0, second).State != jobs.Done {
				t.Errorf("once there is room: %q", b.queue.said())
			}
		})
	})
}

func TestResultThatNeverFitsOnAGPUOnlyMachineEndsItsJob(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		disk := &faultyDisk{}
		b := startSketch(t, be).bench(func(c *gpu.Config) {
			never := func() bool { return false }
			c.Blobs, c.ExpectsSpace, c.ComfyUIDiskLow = historyFits{faultyStore{c.Blobs, disk}, c.Blobs}, never, never
			c.Patience.DiskFull, c.Patience.OwnSpace = time.Nanosecond, time.Millisecond
		})
		eventually(t, "the worker to register", func() bool { return b.worker.Status().Phase == gpu.Idle })
		disk.code.Store(cluster.NoSpace)
		row := b.ends(b.submit("p-1", redPicture, nil))
		if row.State != jobs.Failed || row.Epoch != 2 || !strings.Contains(row.Failure.Message.Say(), "ran out of disk space twice") {
			t.Errorf("the job ended as %+v after %q", row, b.queue.said())
		}
	})
}

// historyFits has room for a job's history, which is written from memory, but not for its results.
type historyFits struct {
	blob.Store
	roomy blob.Store
}

func (s historyFits) Put(ctx context.Context, r io.Reader, size int64) (blob.Ref, int64, error) {
	if _, small := r.(*bytes.Reader); small {
		return s.roomy.Put(ctx, r, size)
	}
	return s.Store.Put(ctx, r, size)
}

func TestErrorTextAloneDoesNotTakeAGPUOutOfService(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		b := failingForSpace(t, be).bench(func(c *gpu.Config) { c.ComfyUIDiskLow = func() bool { return false } })
		row := b.ends(b.submit("p-1", thing, nil))
		if row.State != jobs.Failed || row.Epoch != 1 || row.Failure.Type != "OSError" || b.worker.CordonedBy(gpu.DiskFull) != "" {
			t.Errorf("the worker is cordoned for %q, and the job ended as %+v", b.worker.CordonedFor(), row)
		}
	})
}
