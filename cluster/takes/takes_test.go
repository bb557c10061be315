package takes_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// studio is people's jobs and files, as the machine changes them.
type studio struct {
	jobs  *jobs.Table
	files *files.Table
	takes *takes.Table
	now   int64
}

func newStudio() *studio {
	return &studio{jobs: jobs.New(), files: files.New(), takes: takes.New()}
}

func (s *studio) do(t testing.TB, cmd cluster.Command) {
	t.Helper()
	s.now++
	mutate, _, err := s.jobs.Plan(cmd, s.now)
	if mutate == nil && err == nil {
		mutate, _, err = s.files.Plan(cmd, s.now)
	}
	if mutate == nil && err == nil {
		mutate, _, err = s.takes.Plan(cmd, s.files)
	}
	if err != nil {
		t.Fatalf("%T: %v", cmd, err)
	}
	mutate()
	s.takes.Follow(cmd, s.files)
}

func ref(i int) cluster.Ref { return cluster.Ref(fmt.Sprintf("%064x", i+1)) }

// film runs a job with n results.
func (s *studio) film(t testing.TB, u cluster.User, i, n int) {
	t.Helper()
	id := jobs.ID{User: u, Prompt: fmt.Sprintf("0b1c7d2e-%06d-4f5a-8b9c-112233445566", i)}
	lease := jobs.Lease{Job: id, Worker: "machine-of-the-school/0", Epoch: 1}
	s.do(t, &jobs.Submit{ID: id, Body: []byte("b"), WorkflowID: fmt.Sprintf("7d2e0b1c-%06d-4f5a-8b9c-112233445566", i/20), Recipe: jobs.Recipe{Seed: fmt.Sprint(i * 999_999_999_999), Model: "wan2.2_t2v_high_noise_14B_fp8_scaled.safetensors", Steps: 20}})
	s.do(t, &jobs.Assign{Lease: lease})
	s.do(t, &jobs.Started{Lease: lease})
	put := &files.PutOutputs{User: u, Prompt: id.Prompt}
	for k := range n {
		put.Outputs = append(put.Outputs, files.NewOutput{Item: fmt.Sprint(k), Area: files.Output, Sub: "scene 3", Name: "rain_00001_.png", Ref: ref(i), Size: 7})
	}
	s.do(t, put)
	s.do(t, &jobs.Finish{Lease: lease, State: jobs.Done, History: ref(i)})
	s.takes.Collect(u, id.Prompt, s.files, s.jobs)
}

// A person's oldest jobs are dropped; what they made keeps its facts, its number and its mark.
func TestTakesOutliveTheirJobs(t *testing.T) {
	s := newStudio()
	s.film(t, "ann", 1, 2)
	first := "scene 3/rain_00001_.png"
	s.do(t, &takes.SetMark{User: "ann", Paths: []string{first, "scene 3/none.png"}, Mark: takes.Star})
	for i := 2; i < jobs.HistoryPerUser+5; i++ {
		s.film(t, "ann", i, 0)
	}
	if _, known := s.jobs.Job(jobs.ID{User: "ann", Prompt: "0b1c7d2e-000001-4f5a-8b9c-112233445566"}); known {
		t.Fatal("the job is still there")
	}
	s.takes = takes.Restore(s.takes.Snapshot())
	got, _ := s.takes.Take("ann", first)
	want := takes.Take{
		Path: first, Prompt: "0b1c7d2e-000001-4f5a-8b9c-112233445566", History: ref(1), Shot: "7d2e0b1c-000000-4f5a-8b9c-112233445566", Number: 1,
		Seed: "999999999999", Model: "wan2.2_t2v_high_noise_14B_fp8_scaled.safetensors", Steps: 20, GPUTime: 2, Worker: "machine-of-the-school/0", Mark: takes.Star,
	}
	if got != want {
		t.Errorf("the take is\n%+v\nnot\n%+v", got, want)
	}
	if refs := s.takes.Refs(); len(refs) != 2 {
		t.Errorf("%d graphs are kept for two takes", len(refs))
	}
	s.do(t, &files.Remove{User: "ann", Files: []files.Picked{{Place: files.PlaceOf(files.Output, first), Ref: ref(1)}}})
	if _, there := s.takes.Take("ann", first); there || len(s.takes.Refs()) != 1 {
		t.Error("a take is there without its file")
	}
	s.do(t, &files.Clear{User: "ann"})
	if len(s.takes.Refs()) != 0 {
		t.Error("takes stay of somebody of whom nothing should")
	}
}

// A take that was removed comes back with its mark for a day, and then its facts go, too.
func TestRemovedTakesComeBack(t *testing.T) {
	s := newStudio()
	s.film(t, "ann", 1, 2)
	a, b := "scene 3/rain_00001_.png", "scene 3/rain_00002_.png"
	s.do(t, &takes.SetMark{User: "ann", Paths: []string{a, b}, Mark: takes.Star})
	was, _ := s.files.File("ann", files.PlaceOf(files.Output, a))
	used := s.files.Used("ann")
	both := []files.Picked{{Place: files.PlaceOf(files.Output, a), Ref: ref(1)}, {Place: files.PlaceOf(files.Output, b), Ref: ref(1)}}
	s.do(t, &files.Discard{User: "ann", Files: both})
	if s.files.Used("ann").Total() != 0 {
		t.Error("what was removed takes space")
	}
	s.do(t, &files.Expire{User: "ann", Before: s.now - 1}) // not yet old
	s.do(t, &files.Discard{User: "ann", Files: both[:1], Undo: true})
	if now, _ := s.files.File("ann", files.PlaceOf(files.Output, a)); now != was || s.files.Used("ann") != used {
		t.Errorf("it came back as %+v and was %+v", now, was)
	}
	s.do(t, &files.Expire{User: "ann", Before: s.now + 1})
	s.do(t, &files.Discard{User: "ann", Files: both[1:], Undo: true})
	if got, _ := s.takes.Take("ann", a); got.Mark != takes.Star {
		t.Errorf("its take is %+v", got)
	}
	if _, there := s.takes.Take("ann", b); there {
		t.Error("facts stay of a file that is gone for good")
	}
}

// Files that were there before there were takes, or came from elsewhere, can be marked.
func TestFilesWithoutAJobAreTakes(t *testing.T) {
	s := newStudio()
	place := files.PlaceOf(files.Output, "old/a.png")
	s.do(t, &files.Adopt{User: "ann", Files: []files.File{{Place: place, Ref: ref(1), Size: 3}}})
	s.do(t, &takes.SetNote{User: "ann", Path: "old/a.png", Note: "First"})
	if got, _ := s.takes.Take("ann", "old/a.png"); got != (takes.Take{Path: "old/a.png", Note: "First"}) {
		t.Errorf("%+v", got)
	}
	for _, cmd := range []cluster.Command{
		&takes.SetNote{User: "ann", Path: "old/b.png"}, &takes.SetNote{User: "ann", Path: "old//a.png"}, &takes.SetNote{User: "bob", Path: "old/a.png"},
		&takes.SetNote{User: "ann", Path: "old/a.png", Note: strings.Repeat("x", takes.MaxNote+1)},
		&takes.SetMark{User: "ann", Paths: []string{"old/a.png"}, Mark: "best"}, &takes.SetMark{User: "ann", Mark: takes.Star}, &takes.SetMark{User: "ann", Paths: make([]string, takes.MaxMarked+1)},
	} {
		if _, _, err := s.takes.Plan(cmd, s.files); err == nil {
			t.Errorf("%+v was taken", cmd)
		}
	}
}

// TestTakesAreSmall: 20 people with 2,000 takes each fit beside everything else on a small server.
func TestTakesAreSmall(t *testing.T) {
	race.SkipSlow(t)
	const people, each, most = 20, 2000, 30 << 20
	s := newStudio()
	for k := range each {
		s.film(t, "user000", k, 1)
	}
	began := time.Now()
	s.film(t, "user000", each, 1)
	took := time.Since(began)
	all := s.takes.Snapshot()
	for i := 1; i < people; i++ {
		all.Homes = append(all.Homes, takes.Home{User: cluster.User(fmt.Sprintf("user%03d", i)), Takes: all.Homes[0].Takes})
	}
	saved, err := cluster.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	before := heap()
	var restored takes.Snapshot
	if err := cluster.Unmarshal(saved, &restored); err != nil {
		t.Fatal(err)
	}
	table := takes.Restore(restored)
	restored = takes.Snapshot{}
	used := heap() - before
	slog.Info("takes", "rows", people*each, "mb", used>>20, "snapshot_mb", len(saved)>>20, "job_end_us", took.Microseconds())
	if used > most {
		t.Errorf("%d takes need %d MB", people*each, used>>20)
	}
	runtime.KeepAlive(saved)
	runtime.KeepAlive(table)
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc) //nolint:gosec // far below
}
