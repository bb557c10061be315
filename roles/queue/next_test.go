package queue_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestEachWorkerHearsOfItsNextModelsEarly(t *testing.T) {
	play(t, func(p *stage) {
		p.do(&state.SetLevel{Level: state.Level})
		expect := func(l jobs.Lease, want ...string) {
			t.Helper()
			if got, err := p.s.NextModels(t.Context(), l); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s: got %v, %v, want %v", l.Worker, got, err, want)
			}
		}
		p.do(submit("p1"), submit("p2"))
		a := p.claim("a").gets("p1")
		p.started(a)
		p.pass(5 * time.Second)
		b := p.claim("b").gets("p2")
		p.started(b)
		expect(a)

		for _, model := range []string{"wan", "flux"} {
			next := submit(model)
			next.Models = []string{model}
			p.do(next)
		}
		expect(a, "wan")
		expect(b, "flux")
		p.is("wan", "pending  0")

		p.do(&jobs.Cancel{IDs: []jobs.ID{id("wan")}})
		expect(a, "flux")
		expect(b)

		a.Worker = "stranger"
		if got, err := p.s.NextModels(t.Context(), a); err == nil {
			t.Errorf("a worker without a job was told %v", got)
		}
	})
}
