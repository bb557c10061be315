package agent

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// verdaAPI has one spot machine, and answers as Verda's SDK expects.
type verdaAPI struct{ created time.Time }

func (v verdaAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case r.URL.Path == "/v1/oauth2/token":
		fmt.Fprint(w, `{"access_token":"t"}`)
	case r.Header.Get("Authorization") != "Bearer t":
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.RequestURI() == "/v1/instance-types?currency=eur":
		fmt.Fprint(w, `[{"instance_type":"1H200","model":"H200","price_per_hour":"2.99","spot_price":"0.97","gpu":{"number_of_gpus":1}}]`)
	case r.URL.Path == "/v1/balance":
		fmt.Fprint(w, `{"amount":500,"currency":"eur"}`)
	case r.URL.Path == "/v1/volumes":
		fmt.Fprint(w, `[]`)
	default:
		fmt.Fprintf(w, `[{"id":"1","hostname":"verda","status":"running","instance_type":"1H200","is_spot":true,"created_at":%q}]`, v.created.Format(time.RFC3339))
	}
	return w.Result(), nil
}

// Verda's API, a machine's own flag and the instructor each name a price. The leader dies, a machine restarts and
// claims another price, one leaves, one dies, and all nodes that hold the table restart.
func TestCostsOfThreeProviders(t *testing.T) {
	race.SkipSlow(t)
	defer func(was http.RoundTripper) { http.DefaultTransport = was }(http.DefaultTransport)
	inVirtualTime(t, func(s *shop) {
		http.DefaultTransport = verdaAPI{time.Now()}
		created, ctx := time.Now(), cluster.ActedBy(s.t.Context(), "admin")
		core := func(name string) {
			s.start(name, "queue", func(c *config.Config) { c.VerdaID, c.VerdaURL = "id", "https://verda.invalid/v1" })
		}
		runpod := func(hour int64) {
			s.start("runpod", "gpu", func(c *config.Config) { c.Price = jobs.Price{Hour: hour, Currency: "USD"} })
		}
		cores := []string{"a", "b", "c"}
		for _, name := range cores {
			core(name)
		}
		s.settled(3, 3)
		began := time.Now()
		s.start("verda", "gpu")
		s.start("lambda", "gpu")
		runpod(2_490_000)
		time.Sleep(time.Minute)
		if _, err := s.nodes["c"].operator.Do(ctx, status.Order{Verb: "cost/price", Name: "lambda", Amount: "1.29 GBP"}); err != nil {
			s.t.Fatal(err)
		}
		dead := s.leader()
		dead.kill()
		s.nodes["runpod"].stop()
		time.Sleep(time.Minute)
		core(dead.name)
		runpod(999e6)
		time.Sleep(187 * time.Second)
		if err := s.nodes["runpod"].Leave(ctx, "admin"); err != nil {
			s.t.Fatal(err)
		}
		rented := time.Since(began).Hours()
		s.nodes["lambda"].kill()
		s.nodes["runpod"].stop()
		time.Sleep(30 * time.Second)
		for _, name := range cores {
			s.nodes[name].kill()
		}
		s.nodes["verda"].kill() // and it is still billed
		time.Sleep(time.Hour)
		for _, name := range cores {
			core(name)
		}
		time.Sleep(time.Minute)
		p, err := s.nodes["a"].operator.Do(ctx, status.Order{})
		for currency, want := range map[string]float64{"EUR": 0.97e6 * time.Since(created).Hours(), "USD": 2.49e6 * rented, "GBP": 1.29e6 * rented} {
			off := 100 * (float64(p.Costs.Spent[currency])/want - 1)
			if fmt.Printf("cost currency=%s off_percent=%.2f\n", currency, off); err != nil || math.Abs(off) > 2 {
				s.t.Errorf("%v: %+v", err, p.Costs)
			}
		}
		if all := s.leader().operator.Concerns(); len(all) != 1 || all[0].Short != "verda is offline but still being billed" {
			s.t.Errorf("%+v", all)
		}
	})
}
