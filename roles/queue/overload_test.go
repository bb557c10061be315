package queue_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/queue"
)

// overloadedClass plays three hours in which twenty people queue videos and images for one GPU, and
// think after each result. It returns the relative error of each start time forecast at submission.
func overloadedClass(p *stage, seed uint64) (off []float64) {
	const step, modelSwitch = 5, 40 // seconds
	type queued struct {
		person, seconds int
		model           string
		at, forecast    int64
	}
	random := rand.New(rand.NewPCG(seed, 1))
	p.do(&state.SetLevel{Level: state.Level})
	p.obey(queue.Rules{Mode: policy.Fair})
	var returns [20]int // when each person queues their next job
	for i := range returns {
		returns[i] = 15 * i
	}
	all := map[jobs.ID]queued{}
	var lease jobs.Lease
	claim, loaded, ends := p.claim("a"), "", -1
	for now := 0; now < 3*60*60; now += step {
		var err error
		if now == ends {
			err = errors.Join(p.s.GpuDone(p.t.Context(), lease), p.finish(lease))
			returns[all[lease.Job].person], claim = now+150+step*random.IntN(61), p.claim("a")
		} else if now < ends {
			_, err = p.s.Renew(p.t.Context(), lease)
		}
		if err != nil {
			p.t.Fatal(err)
		}
		for person, at := range returns {
			if at != now {
				continue
			}
			q := queued{person: person, seconds: 60 + 15*random.IntN(5), model: "video", at: time.Now().UnixMilli()}
			if random.IntN(2) == 0 {
				q.seconds, q.model = 5+5*random.IntN(6), "image"
			}
			job := submit(fmt.Sprint("p", len(all)))
			job.ID.User, job.Form, job.Models = cluster.User(fmt.Sprint("user", person)), q.model, []string{q.model}
			p.do(job)
			q.forecast = p.s.Forecast().Turns()[job.ID].Start
			all[job.ID] = q
		}
		select {
		case a := <-claim.got:
			lease = a.Lease
			p.started(lease)
			q, started := all[lease.Job], time.Now().UnixMilli()
			if ends = now + q.seconds; q.model != loaded {
				ends, loaded = ends+modelSwitch, q.model
			}
			if started > q.at {
				off = append(off, float64(max(q.forecast-started, started-q.forecast))/float64(started-q.at))
			}
		default:
		}
		p.pass(step * time.Second)
	}
	return off
}

func TestStartTimesHoldWhileBatchingUnderOverload(t *testing.T) {
	const seeds = 4
	var off []float64
	for seed := range uint64(seeds) {
		play(t, func(p *stage) { off = append(off, overloadedClass(p, seed)...) })
	}
	slices.Sort(off)
	perHour, median := len(off)/(3*seeds), off[len(off)/2]
	t.Logf("jobs_per_hour=%d median_error=%.3f", perHour, median)
	if perHour < 59 || median > 0.16 {
		t.Error("want 59 jobs an hour or more, and a median error of at most 16%")
	}
}
