package outcome

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

func TestReportIsRetriedOnlyWhileItMaySucceed(t *testing.T) {
	const failures = 20
	for code, wantCalls := range map[cluster.Code]int{cluster.NoLeader: failures + 1, cluster.Unavailable: failures + 1, cluster.Internal: maxDefects, cluster.Invalid: 1, cluster.Stale: 1} {
		synctest.Test(t, func(t *testing.T) {
			calls, start := 0, time.Now()
			err := Insist(t.Context(), NewPause(time.Second), func(context.Context) error {
				if calls++; calls > failures {
					return nil
				}
				return cluster.Errorf(code, "refused")
			})
			if calls != wantCalls || (err == nil) != (calls > failures) || errors.Is(err, ErrLost) != (code == cluster.Stale) || time.Since(start) > failures*LongestPause {
				t.Errorf("%s: %d calls in %s: %v", code, calls, time.Since(start), err)
			}
		})
	}
}

func TestLostJobGetsNoGracePeriod(t *testing.T) {
	for cause, want := range map[error]time.Duration{ErrStopped: time.Minute, ErrLost: 0} {
		synctest.Test(t, func(t *testing.T) {
			job, cancel := context.WithCancelCause(t.Context())
			extended, release := Linger(job, time.Minute)
			defer release()
			start := time.Now()
			cancel(cause)
			if <-extended.Done(); time.Since(start) != want || !errors.Is(context.Cause(extended), cause) {
				t.Errorf("%v: ended after %s with %v", cause, time.Since(start), context.Cause(extended))
			}
		})
	}
}

func TestFinalStateFollowsComfyUIsEvents(t *testing.T) {
	success := events.ExecutionSuccess("p", 1)
	failure := events.ExecutionError(events.ExecutionErrorData{ExceptionType: "ValueError"})
	for name, tt := range map[string]struct {
		received                     []events.Message
		output, stopped, outOfMemory bool
		want                         jobs.State
	}{
		"success":                    {received: []events.Message{success}, want: jobs.Done},
		"cancelled as it finished":   {received: []events.Message{success}, stopped: true, want: jobs.Cancelled},
		"no events":                  {want: jobs.Failed},
		"every output blocked":       {received: []events.Message{failure, success}, want: jobs.Failed},
		"one of two outputs blocked": {received: []events.Message{failure, success}, output: true, want: jobs.Done},
		"error after an output":      {received: []events.Message{failure}, output: true, want: jobs.Failed},
		"unreadable error":           {received: []events.Message{{Type: failure.Type, Data: []byte("[]")}}, want: jobs.Failed},
		"out of memory": {
			received: []events.Message{events.ExecutionError(events.ExecutionErrorData{ExceptionType: "torch.OutOfMemoryError"})}, outOfMemory: true, want: jobs.Failed,
		},
	} {
		r := Record{Req: &comfy.PromptRequest{}, Told: map[string]events.Message{}}
		for _, message := range tt.received {
			r.Told[message.Type] = message
		}
		if tt.output {
			r.Outputs.Set("9", []byte("{}"))
		}
		end := r.Ending(nil, tt.stopped, jobs.Memory{})
		if end.State != tt.want || end.OutOfMemory != tt.outOfMemory || (end.Failure != nil) != (tt.want == jobs.Failed) {
			t.Errorf("%s: got %+v", name, end)
		}
		if history := r.Entry(end, nil).Status; history.Succeeded() != (tt.want == jobs.Done) || history.Interrupted() != (tt.want == jobs.Cancelled) {
			t.Errorf("%s: the history says %+v", name, history)
		}
	}
}

func TestOversizedPreviewKeepsOnlyItsFileReference(t *testing.T) {
	const file = `"filename":"a.mp4","subfolder":"","type":"output","nodeId":"9","mediaType":"gifs"`
	long := `"text":"` + strings.Repeat("a", jobs.MaxPreview) + `"`
	for item, want := range map[string]string{`{"text":"a"}`: `{"text":"a"}`, "{" + long + "," + file + "}": "{" + file + "}", "{" + long + "}": ""} {
		if got := Bounded([]byte(item)); string(got) != want {
			t.Errorf("got %.100s, want %s", got, want)
		}
	}
}
