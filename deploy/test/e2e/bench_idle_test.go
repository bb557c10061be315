//go:build real

package e2e_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// TestBenchIdleBetweenJobs measures, inside ComfyUI, the time from the end of one job's work to
// the start of the next one's. Each job loads an upload and saves a file.
func TestBenchIdleBetweenJobs(t *testing.T) {
	fixture, gates := newProbeFixture(t)
	plain := fixture.LaunchPlain(t)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true})
	plain.Wait(t)

	before := spent(t)
	direct, _ := measureIdle(t, gates, plain.Client)
	product, switches := measureIdle(t, gates, workshop.Client("user001"), workshop.Client("user002"))
	fmt.Printf("idle gaps=%d user_switches=%d p50_ms=%.0f p95_ms=%.0f max_ms=%.0f goal_p95_ms=50 plain_p50_ms=%.0f plain_p95_ms=%.0f plain_max_ms=%.0f others_cores=%.2f\n",
		len(product), switches, at(product, 50), at(product, 95), slices.Max(product), at(direct, 50), at(direct, 95), slices.Max(direct), before.others(t))

	// The gateway, which shares these cores, now makes previews throughout.
	ann, take := workshop.Client("user001"), mediatest.Clip{Width: 1280, Height: 704, Frames: sized(240, 24)}.WithBitRate(6e6).Bytes(t)
	for i := range sized(8, 1) {
		name := fmt.Sprint(i, ".mp4")
		uploadInputs(t, ann, map[string][]byte{name: append(slices.Clone(take), 0, 0, 0, 9, 'f', 'r', 'e', 'e', byte(i))})
		var preview struct{ State string }
		if ann.JSON(t, "GET", "/view?type=input&light=status&filename="+name, nil, &preview); preview.State == "" {
			t.Fatal("a heavy clip gets no preview")
		}
	}
	busy, _ := measureIdle(t, gates, ann, workshop.Client("user002"))
	var last struct{ State string }
	ann.JSON(t, "GET", fmt.Sprintf("/view?type=input&light=status&filename=%d.mp4", sized(8, 1)-1), nil, &last)
	fmt.Printf("idle with_previews p50_ms=%.0f p95_ms=%.0f max_ms=%.0f last_preview=%s\n", at(busy, 50), at(busy, 95), slices.Max(busy), last.State)
}

// measureIdle queues jobs for the users in turn. It returns the gaps between the jobs in
// milliseconds, and at how many of them the user changed.
func measureIdle(t *testing.T, gates *jobGates, users ...*e2e.Client) (gaps []float64, switches int) {
	t.Helper()
	type timedJob struct {
		user         *e2e.Client
		id           string
		began, ended float64
	}
	notes := rand.Text() + ".txt" // Otherwise ComfyUI would answer a second measurement from its cache.
	for _, c := range users {
		uploadInputs(t, c, map[string][]byte{notes: []byte("notes of " + c.User)})
	}
	gate := rand.Text()
	// ComfyUI collects garbage between two jobs every ten seconds. That is too rare here for the 95th
	// percentile, but follows every long job, so the maximum is reported too.
	jobs := make([]timedJob, sized(101, 5))
	for i := range jobs {
		clock := nodeInputs{"file": "input/" + notes, "gate": "", "seconds": 0.2, "job": i}
		if i == 0 { // The first job holds the GPU until all are queued.
			clock["gate"] = gate
		}
		graph := withNode(probeGraph(e2e.Graph{}, "ProbeClock", clock), "save", "ProbeSaveUnreported", nodeInputs{"filename_prefix": "times", "text": e2e.Link("probe", 0)})
		jobs[i].user = users[i%len(users)]
		jobs[i].id = mustSubmitJob(t, jobs[i].user, graph, gate)
		gates.awaitReached(t, gate)
	}
	// Listening for the end disturbs the measurement less than polling does.
	last := jobs[len(jobs)-1]
	socket := last.user.Socket(t, gate)
	if _, err := socket.Next(jobDeadline); err != nil {
		t.Fatal(err)
	}
	gates.open(gate, "")
	socket.UntilEnd(t, last.id, jobDeadline)

	for i := range jobs {
		job := &jobs[i]
		if _, err := fmt.Sscan(awaitSuccess(t, job.user, job.id).text("show"), &job.began, &job.ended); err != nil {
			t.Fatal(err)
		}
	}
	slices.SortFunc(jobs, func(a, b timedJob) int { return cmp.Compare(a.began, b.began) })
	for i := 1; i < len(jobs); i++ {
		gaps = append(gaps, jobs[i].began-jobs[i-1].ended)
		if jobs[i].user != jobs[i-1].user {
			switches++
		}
	}
	t.Logf("gaps in milliseconds: %.0f", gaps)
	return gaps, switches
}
