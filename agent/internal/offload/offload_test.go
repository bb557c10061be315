package offload_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/internal/offload"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

func submit(prompt string, inputs ...cluster.Ref) *jobs.Submit {
	c := &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: prompt}, BodyHash: "h", Body: []byte("body"), Priority: jobs.Normal}
	for _, ref := range inputs {
		c.Inputs = append(c.Inputs, jobs.Input{Value: ref.Short(), Name: ref.Short(), Ref: ref, Size: clipSize})
	}
	return c
}

func TestLeastRecentlyUsedMediaLeavesFirst(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		defer s.run()()
		// The five oldest files must stay: a workflow, a poster, a preview, an uncommitted upload and a small file.
		staying := []cluster.Ref{s.store(0, clipSize), s.store(1, clipSize), s.store(2, clipSize), s.store(3, clipSize), s.store(4, offload.MinSize-1)}
		clips := s.upload(10, 21)
		c.Commit(s.Node, &files.PutDoc{User: "ann", Path: "a.json", Ref: staying[0], Size: clipSize},
			&files.PutInput{User: "ann", Place: clipPlace(0), Ref: staying[0], Size: clipSize},
			&files.PutInput{User: "ann", Place: clipPlace(4), Ref: staying[4], Size: offload.MinSize - 1},
			&files.Adopt{User: "ann", Files: []files.File{
				{Place: files.Place{Area: files.Output, Name: "a.mp4"}, Ref: clips[10], Size: clipSize, Proxies: files.Proxies{Poster: staying[1]}},
				{Place: files.Place{Area: files.Temp, Name: "a.png"}, Ref: staying[2], Size: clipSize},
			}}, submit("waiting", clips[0]))
		s.expectIntact(clips[2:3])
		backedUp, err := s.Core.Mirror.OpenForBackup(t.Context(), clips[1]) // doesn't count as use
		s.check(err)
		s.check(backedUp.Close())
		s.expectLayout(clips, "LLLLLLLLLLL") // the setting is off

		s.enabled.Store(true)
		s.expectLayout(clips, "L-L--LLLLLL")
		s.expectLayout(staying, "LLLLL")
		s.expectIntact(clips)
		s.expectLayout(clips, "L-L--LLLLLL") // reading stored nothing
		if got, want := s.Core.Offload.Status(), (offload.Status{Files: 3, Bytes: 3 * clipSize}); got != want {
			t.Errorf("status %+v, want %+v", got, want)
		}
	})
}

func TestFiveTimesTheDiskFitsWithoutARefusal(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		s.enabled.Store(true)
		defer s.run()()
		room := func(n int64) error {
			return s.Core.Offload.MakeRoom(t.Context(), n, func() error { return s.Blobs.Room(n) })
		}
		var clips []cluster.Ref
		for n := range 5 * diskSize / clipSize {
			s.check(room(clipSize))
			clips = append(clips, s.upload(n, n+1)...)
		}
		s.expectIntact(clips)

		settle()
		before := s.layout(clips)
		if err := room(diskSize); cluster.CodeOf(err) != cluster.NoSpace || strings.Count(s.layout(clips), "L") < min(13, strings.Count(before, "L")) {
			t.Fatalf("a file that can never fit: %v; the disk went from %s to %s", err, before, s.layout(clips))
		}
		s.check(room(diskSize / 2))
	})
}

func TestCopyStaysUntilVerifiedAndRecorded(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		clips := s.upload(0, 16)
		all := strings.Repeat("L", len(clips))
		s.enabled.Store(true)

		s.bucket.down.Store(true)
		stop := s.run()
		s.expectLayout(clips, all)
		if problem := s.Core.Offload.Status().Problem; problem != errDown.Message {
			t.Errorf("the problem is %q", problem)
		}

		mismatch := func() error { return cluster.Errorf(cluster.Internal, "the copy is corrupt") }
		s.bucket.verified.Store(&mismatch)
		s.bucket.down.Store(false)
		s.expectLayout(clips, all)
		stop()
		if records := s.Core.Machine.OffloadedFiles(); len(records) > 0 {
			t.Fatalf("unverified files were recorded: %v", records)
		}

		s.bucket.verified.Store(nil)
		cutOff := offload.New(offload.Config{
			Machine: s.Core.Machine, Propose: noLeader{}, Local: s.Blobs, Mirror: s.Core.Mirror, Logger: slog.New(slog.DiscardHandler),
			Host: loneHost{s.bucket},
		})
		working := s.Core.Offload
		s.Core.Offload = cutOff
		stop = s.run()
		s.expectLayout(clips, all)
		stop()

		// As after a crash between the commit and the deletion, and with a bucket that lost the object since.
		c.Commit(s.Node, &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: clips[0], Size: clipSize, Store: "store"}}})
		s.bucket.objects.Clear()
		s.Core.Offload = working
		defer s.run()()
		settle()
		if stored := strings.Count(s.layout(clips), "L"); stored != 13 || s.Core.Offload.Status().Problem != "" {
			t.Fatalf("%d files are stored; status %+v", stored, s.Core.Offload.Status())
		}
		s.expectIntact(clips)
	})
}

func TestTurningItOffBringsFilesBackAsSpaceAllows(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		clips := s.upload(0, 17)
		s.enabled.Store(true)
		defer s.run()()
		s.expectLayout(clips, "----LLLLLLLLLLLLL")

		s.enabled.Store(false)
		settle()
		if got := s.Core.Offload.Status(); got.Files != 2 || !strings.Contains(got.Problem, "room to bring back the last 600 kB") {
			t.Fatalf("status %+v with %s", got, s.layout(clips))
		}
		s.size.Store(2 * diskSize)
		s.expectLayout(clips, strings.Repeat("L", 17))
		if records, status := s.Core.Machine.OffloadedFiles(), s.Core.Offload.Status(); len(records) > 0 || status != (offload.Status{}) {
			t.Fatalf("records %v, status %+v", records, status)
		}
		s.bucket.down.Store(true)
		s.expectIntact(clips)
	})
}

func TestDeletedAndRepeatedContent(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		clips := s.upload(0, 16)
		s.enabled.Store(true)
		defer s.run()()
		s.expectLayout(clips[:4], "---L")
		s.check(cluster.Commit(t.Context(), s.Core.Propose.As("admin"), &files.Clear{User: "ann"}))
		settle()
		if f, _ := s.Core.Machine.Offloaded(clips[0]); f.UnusedSince == 0 || s.Core.Offload.Status().Files != 0 {
			t.Fatalf("after deleting: record %+v, status %+v", f, s.Core.Offload.Status())
		}
		s.upload(0, 1)                                                                                     // the same bytes again
		c.Commit(s.Node, &files.PutInput{User: "bob", Place: clipPlace(1), Ref: clips[1], Size: clipSize}) // a copy that was on its way
		s.expectLayout(clips[:2], "L-")
		s.expectIntact(clips[:2])
		if f, _ := s.Core.Machine.Offloaded(clips[1]); f.UnusedSince != 0 || s.Core.Offload.Status().Files != 1 {
			t.Fatalf("after copying: record %+v, status %+v", f, s.Core.Offload.Status())
		}
	})
}

func TestServerWithoutABucketUsesAnother(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		small := startServer(t, c, "mello", false)
		if err := small.Core.Offload.Check(t.Context()); cluster.CodeOf(err) != cluster.Conflict {
			t.Fatalf("without any bucket: %v", err)
		}
		large := startServer(t, c, "nas", true)
		large.size.Store(10 * diskSize)
		clips := small.upload(0, 16)
		all := strings.Repeat("L", 16)
		large.expectLayout(clips, all)
		small.check(small.Core.Offload.Check(t.Context()))

		// Only one server has the setting on. The other neither drops its copies nor deletes the records.
		small.enabled.Store(true)
		defer small.run()()
		defer large.run()()
		small.expectLayout(clips, "---"+all[3:])
		large.expectLayout(clips, all)
		small.expectIntact(clips[:3])

		large.check(large.Blobs.Remove(clips[0]))
		large.Core.Mirror.Lost(clips[0])
		large.expectLayout(clips, "-"+all[1:])
		f, err := small.Store().Open(t.Context(), clips[0])
		small.check(err)
		want, _ := content(0, clipSize)
		for _, offset := range []int{200_000, 5, 1005, clipSize - 1000} {
			got := make([]byte, 1000)
			if _, err := f.ReadAt(got, int64(offset)); err != nil || !bytes.Equal(got, want[offset:][:1000]) {
				t.Fatalf("reading at %d: %v", offset, err)
			}
			settle() // a paused player
		}
		small.check(f.Close())

		// A machine that keeps no files downloads an input.
		gpuDisk, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1, Logger: slog.New(slog.DiscardHandler)})
		small.check(err)
		depot := &copies.Depot{Client: small.Client, Local: gpuDisk, Holders: small.Holders}
		large.bucket.down.Store(true)
		for _, err := range []error{depot.Fetch(t.Context(), jobs.Lease{}, clips[0]), small.Core.Mirror.CheckReachable(t.Context(), clips)} {
			if cluster.CodeOf(err) != cluster.Unavailable || !strings.Contains(err.Error(), "backup bucket") {
				t.Fatalf("while the bucket is down: %v", err)
			}
		}
		large.bucket.down.Store(false)
		small.check(depot.Fetch(t.Context(), jobs.Lease{}, clips[0]))
		if size, kept := depot.Kept(t.Context(), jobs.Lease{}, clips[0]); !kept || size != clipSize {
			t.Fatalf("Kept: %d, %v", size, kept)
		}

		small.size.Store(10 * diskSize)
		small.enabled.Store(false)
		small.expectLayout(clips, all)
		large.expectLayout(clips, all)
	})
}

func TestBucketFailuresAreNeverNotFoundOrAShortFile(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		clips := s.upload(0, 16)
		s.enabled.Store(true)
		defer s.run()()
		s.expectLayout(clips[:1], "-")

		f, err := s.Store().Open(t.Context(), clips[0])
		s.check(err)
		s.bucket.down.Store(true)
		_, openErr := s.Store().Open(t.Context(), clips[0])
		_, readErr := io.ReadAll(f)
		s.bucket.down.Store(false)
		_, laterErr := f.ReadAt(make([]byte, 1), 0)
		for i, err := range []error{openErr, readErr, laterErr, f.Close()} {
			if cluster.CodeOf(err) != cluster.Unavailable || !strings.Contains(cluster.MessageOf(err), "Try again") {
				t.Errorf("error %d is %v", i, err)
			}
		}

		s.bucket.objects.Clear()
		if _, err := s.Store().Open(t.Context(), clips[0]); cluster.CodeOf(err) != cluster.Internal || cluster.MessageOf(err) != "missing from the bucket" {
			t.Errorf("a file that the bucket has lost: %v", err)
		}
	})
}

func TestJobWaitsForTheBucketWithoutStrikes(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		clips := s.upload(0, 16)
		s.enabled.Store(true)
		defer s.run()()
		s.expectLayout(clips[:1], "-")
		claim := func(want string) jobs.Lease {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			got, err := s.Core.Scheduler.Claim(ctx, jobs.Claim{Worker: "mello/0", Node: s.Self.ID})
			if got.Job.Prompt != want {
				t.Fatalf("the GPU got job %q, want %q: %v", got.Job.Prompt, want, err)
			}
			return got.Lease
		}
		giveUp := func(l jobs.Lease) (j jobs.Job) {
			t.Helper()
			time.Sleep(10 * time.Second)
			s.check(s.Core.Scheduler.Requeue(t.Context(), l, true, jobs.Because(jobs.WhyInputAway, "a.mov")))
			s.Core.Machine.Jobs(func(t *jobs.Table) { j, _ = t.Job(l.Job) })
			return j
		}

		c.Commit(s.Node, submit("streamed", clips[0]), submit("local", clips[15]))
		lease := claim("streamed")
		s.bucket.down.Store(true)
		if j := giveUp(lease); j.Strikes != 0 || j.State != jobs.Pending {
			t.Fatalf("the outage counted against the job: %+v", j)
		}
		if j := giveUp(claim("local")); j.Strikes != 1 {
			t.Fatalf("a job without offloaded inputs was excused: %+v", j)
		}
		c.Commit(s.Node, &jobs.Cancel{IDs: []jobs.ID{{User: "ann", Prompt: "local"}}})
		claim("")
		s.bucket.down.Store(false)
		claim("streamed")
	})
}

// loneHost is a workshop's only server, with offloading on.
type loneHost struct{ bucket offload.Bucket }

func (loneHost) Enabled() bool            { return true }
func (h loneHost) Bucket() offload.Bucket { return h.bucket }
func (loneHost) Others() []offload.Server { return nil }

// bringingBack removes each record as soon as it is committed, as a server does that is bringing files back.
type bringingBack struct{ s *server }

func (p bringingBack) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	out, err := p.s.Core.Propose.Propose(ctx, cmds...)
	put, ok := cmds[0].(*state.PutOffloaded)
	if err != nil || !ok {
		return out, err
	}
	p.s.bucket.down.Store(true) // Otherwise the same files would be offloaded again and again.
	record, _ := p.s.Core.Machine.Offloaded(put.Files[0].Ref)
	return p.s.Core.Propose.Propose(ctx, &state.ForgetOffloaded{Files: []state.OffloadedFile{record}})
}

func TestCopyStaysIfItsRecordIsRemovedMeanwhile(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := startServer(t, c, "mello", true)
		clips := s.upload(0, 16)
		s.Core.Offload = offload.New(offload.Config{
			Machine: s.Core.Machine, Propose: bringingBack{s}, Local: s.Blobs, Mirror: s.Core.Mirror, Logger: slog.New(slog.DiscardHandler),
			Host: loneHost{s.bucket},
		})
		defer s.run()()
		s.expectLayout(clips, strings.Repeat("L", len(clips)))
		if !s.bucket.down.Load() {
			t.Error("no file was recorded as offloaded")
		}
	})
}
