//go:build compat

package compat

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// TestSavedRentingPlan checks that an upgrade neither widens the renting settings nor strands the class days.
func TestSavedRentingPlan(t *testing.T) {
	t.Parallel()
	r := releases[4] // the last without a highest hourly price
	t.Run(r.name, func(t *testing.T) {
		account := rented.NewAccount(t)
		account.AddSharedVolume("models", "FIN-02", 200)
		w := newWorkshop(t, r, need(t, r.binary))
		w.loopback, w.env = true, account.Env
		w.start("state", "")
		w.runAll(`
			rent on --max=2 --budget=200EUR --types=1H100.80S.30V,1A100.22V --volume=models
			config set time-zone UTC
			course set --start=2099-01-05
			timetable day 2099-01-06 09:00 17:00`)
		w.agent.Stop(t)

		w.binary = e2e.Binary(t)
		w.start("state", "")
		for _, line := range []string{"rent ls", "rent on --max=3"} {
			w.run(line)
			settings := field(w.call("site", "GET /api/plan", ""), "renting")
			got := w.encode([]any{field(settings, "on"), field(settings, "types"), field(settings, "location"), field(settings, "max_price")})
			if want := `[true,["1H100.80S.30V","1A100.22V"],"FIN-02",null]`; got != want {
				t.Errorf("after %s, the settings are %s, want %s", line, got, want)
			}
		}
		w.runAll(`
			config set time-zone Asia/Tokyo
			course set --start=2099-01-19`)
		got := text(w.run("timetable follow --yes"), "rented_hours.periods.0.words")
		if want := "1 machine from Tue 20 Jan 08:30 to 17:00 JST"; got != want {
			t.Errorf("the timetable rents %q, want %q", got, want)
		}
	})
}

// TestSavedHighestPrice checks that an upgrade keeps the limit on what a machine may cost.
func TestSavedHighestPrice(t *testing.T) {
	t.Parallel()
	for _, r := range releases[5:] {
		t.Run(r.name, func(t *testing.T) {
			w := newWorkshop(t, r, need(t, r.binary))
			w.loopback, w.env = true, rented.NewAccount(t).Env
			w.start("state", "")
			w.run("rent on --max=2 --budget=200EUR --types=1H100.80S.30V --max-price=4.50EUR")
			price := func() any { return field(w.call("site", "GET /api/plan", ""), "renting.max_price") }
			want := price()
			w.agent.Kill()

			w.binary = e2e.Binary(t)
			w.start("state", "")
			w.run("rent on --max=3")
			if lost := lostValues("", want, price(), nil); want == nil || len(lost) > 0 {
				t.Errorf("the highest price was %v: %q", want, lost)
			}
		})
	}
}
