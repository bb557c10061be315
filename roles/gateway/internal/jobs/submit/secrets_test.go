package submit

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
)

var (
	queuedJob  = jobs.ID{User: "ann", Prompt: "queued"}
	unknownJob = jobs.ID{User: "ann", Prompt: "unknown"}
	tokens     = map[string]string{"api_key_comfy_org": "key"}
)

// newService returns a Service whose table holds queuedJob.
func newService(t *testing.T) *Service {
	t.Helper()
	w := handlertest.New(t)
	w.Commit(&jobs.Submit{ID: queuedJob, BodyHash: "h", Body: []byte("body")})
	return New(Config{System: w.System()})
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
		q := newService(t)
		q.secrets.put(tt.id, tokens)
		q.keepOnlyNeeded(tt.id, tt.commitErr)
		if _, kept := q.Secrets(tt.id); kept != tt.want {
			t.Errorf("%s: kept=%t", name, kept)
		}
		q.Ended(&jobs.Job{ID: tt.id, State: jobs.Done})
		if _, kept := q.Secrets(tt.id); kept {
			t.Errorf("%s: kept after the job ended", name)
		}
	}
}

func TestExpiredTokensMakeRoomForNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newService(t)
		for i := range maxSecrets + 1 {
			q.secrets.put(jobs.ID{User: "bob", Prompt: fmt.Sprint(i)}, tokens)
		}
		if stored := len(q.secrets.jobs); stored != maxSecrets {
			t.Errorf("%d are stored", stored)
		}
		time.Sleep(keepSecrets + time.Second)
		if _, ok := q.Secrets(jobs.ID{User: "bob", Prompt: "0"}); ok {
			t.Error("an expired token was returned")
		}
		q.secrets.put(queuedJob, tokens)
		if _, ok := q.Secrets(queuedJob); !ok || len(q.secrets.jobs) != 1 {
			t.Errorf("new token stored=%t, among %d", ok, len(q.secrets.jobs))
		}
	})
}
