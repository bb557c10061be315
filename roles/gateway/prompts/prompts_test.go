package prompts

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

var (
	queuedJob  = jobs.ID{User: "ann", Prompt: "queued"}
	unknownJob = jobs.ID{User: "ann", Prompt: "unknown"}
	tokens     = map[string]string{"api_key_comfy_org": "key"}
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

func TestTokensAreKeptOnlyWhileAJobMayNeedThem(t *testing.T) {
	for name, tt := range map[string]struct {
		id        jobs.ID
		commitErr error
		want      bool
	}{
		"committed":             {queuedJob, nil, true},
		"refused":               {unknownJob, cluster.Errorf(cluster.Quota, "full"), false},
		"repeat of an open job": {queuedJob, cluster.Errorf(cluster.Conflict, "exists"), true},
		"outcome unknown":       {unknownJob, errors.New("connection lost"), true},
	} {
		q := newQueue(t)
		q.secrets.put(tt.id, tokens)
		q.keepOnlyNeeded(tt.id, tt.commitErr)
		if _, kept := q.Secrets(t.Context(), tt.id); kept != tt.want {
			t.Errorf("%s: kept=%t", name, kept)
		}
		q.Ended(&jobs.Job{ID: tt.id, State: jobs.Done})
		if _, kept := q.Secrets(t.Context(), tt.id); kept {
			t.Errorf("%s: kept after the job ended", name)
		}
	}
}

func TestExpiredTokensMakeRoomForNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t)
		for i := range maxSecrets + 1 {
			q.secrets.put(jobs.ID{User: "bob", Prompt: fmt.Sprint(i)}, tokens)
		}
		if stored := len(q.secrets.jobs); stored != maxSecrets {
			t.Errorf("%d are stored", stored)
		}
		time.Sleep(keepSecrets + time.Second)
		if _, ok := q.Secrets(t.Context(), jobs.ID{User: "bob", Prompt: "0"}); ok {
			t.Error("an expired token was returned")
		}
		q.secrets.put(queuedJob, tokens)
		if _, ok := q.Secrets(t.Context(), queuedJob); !ok || len(q.secrets.jobs) != 1 {
			t.Errorf("new token stored=%t, among %d", ok, len(q.secrets.jobs))
		}
	})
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
