package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

type hook func(*http.Request) int

func (h hook) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.WriteHeader(h(r))
	return w.Result(), nil
}

func TestOneMessageACause(t *testing.T) {
	defer func(was http.RoundTripper) { http.DefaultTransport = was }(http.DefaultTransport)
	cfg := &config.Config{StateDir: t.TempDir(), NotifyTo: []config.Secret{"https://example.net/secret"}, NotifyAfter: 2 * time.Minute}
	synctest.Test(t, func(t *testing.T) {
		for _, step := range []struct {
			what, cause, node string
			minutes           time.Duration
			answer            int
			want              string
		}{
			{"a flicker", "disk@a", "alive", 1, 200, ""},
			{"no GPU and no job", status.NoGPU, "alive", 9, 200, ""},
			{"a target that is down", "disk@a", "alive", 9, 503, ""},
			{"it is back", "disk@a", "alive", 9, 200, "disk@a;"},
			{"the same after a restart", "disk@a", "alive", 9, 200, ""},
			{"its machine is silent", "", "dead", 9, 200, ""},
			{"over", "", "alive", 9, 200, "Resolved: disk@a;"},
			{"half", "budget#50", "alive", 9, 200, "budget#50;"},
			{"more", "budget#80", "alive", 9, 200, "budget#80;"},
		} {
			got := ""
			http.DefaultTransport = hook(func(r *http.Request) int {
				if m := new(Message); json.NewDecoder(r.Body).Decode(m) == nil && step.answer == 200 {
					got += m.Title + ";"
				}
				return step.answer
			})
			n, _ := New(cfg, func() status.View {
				return status.View{Head: status.Head{Leader: "b"}, Nodes: []status.Node{{Name: "a", State: step.node}}, Attention: []status.Problem{{Cause: step.cause, Short: step.cause}}}
			})
			ctx, stop := context.WithTimeout(t.Context(), step.minutes*time.Minute)
			_ = n.Run(ctx)
			if stop(); got != step.want || (n.Err() == nil) != (step.answer == 200) || strings.Contains(fmt.Sprint(n.Err()), "secret") {
				t.Errorf("%s: got %q and %v, want %q", step.what, got, n.Err(), step.want)
			}
		}
	})
}

func TestAddressesThatCannotWork(t *testing.T) {
	for _, to := range []config.Secret{"secret", "ftp://a/secret", "smtp://me:secret@a", "smtp://me:secret@a?from=a@b.c&to=a@b.c%0ABcc:x"} {
		if _, err := New(&config.Config{NotifyTo: []config.Secret{to}}, nil); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", string(to), err)
		}
	}
}

func TestDeletingAMachineDoesNotResolveItsFailure(t *testing.T) {
	failure := newMessage(status.Head{}, nil, condition.SetupFailed.New(condition.Args{Node: "a"}))
	for active, want := range map[bool]string{true: "Resolved: a setup failed", false: "Closed: a setup failed"} {
		n, _ := New(&config.Config{}, nil)
		n.look(status.View{Machines: []status.Machine{{Name: "a", Rental: &status.Rental{Active: active}}}})
		if got := closingMessage(failure, n.released); got.Title != want || !got.Over || got.Cause != failure.Cause {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
