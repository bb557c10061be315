package agent

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// changingVerda is a verdaAPI that can fail, and whose machine can be deleted.
type changingVerda struct {
	verdaAPI
	failing, deleted atomic.Bool
}

func (v *changingVerda) RoundTrip(r *http.Request) (*http.Response, error) {
	if v.failing.Load() {
		return nil, io.ErrUnexpectedEOF
	}
	if v.deleted.Load() && r.URL.Path == "/v1/instances" {
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("[]"))}, nil
	}
	return v.verdaAPI.RoundTrip(r)
}

func TestStoppedGPUMachineLeavesUnlessItMayBeBilled(t *testing.T) {
	defer func(was http.RoundTripper) { http.DefaultTransport = was }(http.DefaultTransport)
	inVirtualTime(t, func(s *shop) {
		verda := &changingVerda{verdaAPI: verdaAPI{time.Now()}}
		http.DefaultTransport = verda
		server := s.start("a", "queue", func(c *config.Config) { c.VerdaID, c.VerdaURL = "id", "https://verda.invalid/v1" })
		s.settled(1, 1)
		want := func(when, members string) {
			s.t.Helper()
			var names []string
			for _, n := range server.view.View().Nodes {
				names = append(names, strings.TrimSuffix(n.Name+":"+n.Drained, ":"))
			}
			if got := strings.Join(names, " "); got != members {
				s.t.Errorf("%s, the machines are %q, want %q", when, got, members)
			}
		}
		for _, name := range []string{"crashed", "models", "own", "verda"} {
			s.start(name, "gpu")
		}
		s.start("priced", "gpu", func(c *config.Config) { c.Price = jobs.Price{Hour: 2_490_000, Currency: "USD"} })
		time.Sleep(time.Minute)
		if err := cluster.Commit(cluster.ActedBy(s.t.Context(), "admin"), server.Core.Propose, &state.DrainNode{ID: "id-own"}); err != nil {
			s.t.Fatal(err)
		}
		copied := catalogue.ID{Folder: "loras", Name: "copied.safetensors"}
		s.nodes["models"].stop()
		holding := catalogue.Holding{Node: "id-models", Copies: []catalogue.Copy{{ID: copied}}}
		if _, err := server.Core.Propose.Propose(s.t.Context(), &catalogue.Put{Model: catalogue.Model{ID: copied}}, &catalogue.Hold{Holding: holding}); err != nil {
			s.t.Fatal(err)
		}
		s.nodes["crashed"].kill()
		for _, name := range []string{"own", "priced", "verda"} {
			s.nodes[name].stop()
		}
		time.Sleep(30 * time.Second)
		want("while a restart is possible", "a crashed models own:admin priced verda")
		time.Sleep(time.Minute)
		want("later", "a crashed models priced verda")

		var warnings []string
		for _, p := range server.operator.Concerns() {
			warnings = append(warnings, p.Short)
		}
		if want := []string{"priced has stopped but may still be billed", "verda is offline but still being billed"}; !slices.Equal(slices.Sorted(slices.Values(warnings)), want) {
			s.t.Errorf("got the warnings %q, want %q", warnings, want)
		}
		s.start("own", "gpu")
		time.Sleep(2 * time.Minute)
		want("after starting it again", "a crashed models own:admin priced verda")

		verda.failing.Store(true)
		time.Sleep(10 * time.Minute)
		want("while Verda can't be read", "a crashed models own:admin priced verda")
		verda.failing.Store(false)
		verda.deleted.Store(true)
		time.Sleep(15 * time.Minute)
		want("after deleting it at Verda", "a crashed models own:admin priced")
	})
}
