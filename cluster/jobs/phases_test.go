package jobs_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestPhasesFitTheJobsTime(t *testing.T) {
	measured := jobs.Phases{Loading: 600, Sampling: 1399, Saving: 1}
	for _, c := range []struct {
		in    jobs.Phases
		total int64
		want  jobs.Phases
	}{
		{measured, 2050, jobs.Phases{Loading: 600, Sampling: 1399, Saving: 1, Other: 50}},
		{measured, 1000, jobs.Phases{Loading: 300, Sampling: 699, Saving: 1}},
		{measured, -1, jobs.Phases{}},
		{jobs.Phases{}, 1000, jobs.Phases{}},
		{jobs.Phases{Loading: math.MaxInt64, Sampling: math.MaxInt64, Other: -5}, 10, jobs.Phases{Loading: 5, Sampling: 5}},
	} {
		if got := c.in.Fit(c.total); got != c.want {
			t.Errorf("%+v in %d ms: got %+v, want %+v", c.in, c.total, got, c.want)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	number := func() int64 { return 1 + random.Int64N(math.MaxInt64)>>random.IntN(64) }
	for range 2000 {
		in, total := jobs.Phases{Loading: number(), TextEncoding: -number(), Sampling: number(), Other: number()}, number()
		got := in.Fit(total)
		if got.Total() != total || min(got.Loading, got.Sampling, got.Other) < 0 || got.TextEncoding != 0 {
			t.Fatalf("%+v in %d ms: got %+v", in, total, got)
		}
	}
}
