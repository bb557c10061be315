package prompts

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

var (
	queuedJob  = jobs.ID{User: "ann", Prompt: "queued"}
	unknownJob = jobs.ID{User: "ann", Prompt: "unknown"}
)

// newQueue returns a Queue whose table holds queuedJob, after the given commands.
func newQueue(t *testing.T, commands ...cluster.Command) *Queue {
	t.Helper()
	tables := state.New(slog.New(slog.DiscardHandler))
	for i, command := range append([]cluster.Command{&jobs.Submit{ID: queuedJob, BodyHash: "h", Body: []byte("body")}}, commands...) {
		raw, err := state.Encode(command, "", "")
		if err != nil {
			t.Fatal(err)
		}
		tables.Apply(uint64(i+1), 1, [][]byte{raw})
	}
	return New(Config{Tables: tables, Now: time.Now})
}

func TestOnlyAJobThatRanCanBeResubmitted(t *testing.T) {
	for name, tt := range map[string]struct {
		queue *Queue
		id    jobs.ID
		want  cluster.Code
	}{
		"unknown":                 {newQueue(t), unknownJob, cluster.NotFound},
		"still waiting":           {newQueue(t), queuedJob, cluster.Conflict},
		"cancelled before it ran": {newQueue(t, &jobs.Cancel{IDs: []jobs.ID{queuedJob}}), queuedJob, cluster.Conflict},
	} {
		if _, err := tt.queue.Resubmission(t.Context(), tt.id); cluster.CodeOf(err) != tt.want {
			t.Errorf("%s: got %v, want code %s", name, err, tt.want)
		}
	}
}
