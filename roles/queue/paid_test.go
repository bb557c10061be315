package queue_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/queue"
)

func paidJob(prompt string, classes ...string) *jobs.Submit {
	job := submit(prompt, classes...)
	job.APINodes, job.PaidOnly, job.Form = true, true, "paid"
	return job
}

// reserveCPU returns rules that reserve the worker "cpu" for paid services.
func reserveCPU() queue.Rules {
	return queue.Rules{Mode: policy.Fair, PaidOnly: map[cluster.WorkerID]cluster.NodeID{"cpu": "node-cpu"}}
}

func (p *stage) wantRunnable(prompts ...string) {
	p.t.Helper()
	var got []string
	for _, id := range p.s.Runnable() {
		got = append(got, id.Prompt)
	}
	if !slices.Equal(got, prompts) {
		p.t.Errorf("a GPU would be rented for %v, want %v", got, prompts)
	}
}

func TestPaidJobsWaitForTheReservedWorkerAndRentNothing(t *testing.T) {
	play(t, func(p *stage) {
		p.obey(reserveCPU())
		gpu, cpu := p.claim("gpu"), p.claim("cpu")
		p.accepts(paidJob("p1"), 1)
		first := cpu.gets("p1")
		p.started(first)
		p.do(paidJob("p2"))
		p.work(first, 60)
		gpu.waits()
		p.wantRunnable()
		if err := p.finish(first); err != nil {
			t.Fatal(err)
		}
		p.pass(5 * time.Second) // It takes a moment to ask again.
		gpu.waits()
		p.claim("cpu").gets("p2")
		p.machine.Jobs(func(table *jobs.Table) {
			user, now := id("p1").User, time.Now().UnixMilli()
			if had, used := table.HadSince(user, 0, now), table.Used(user, now); had != 0 || used != 0 {
				t.Errorf("the job counts as %d ms of the quota and %d µs of the fair share", had, used)
			}
		})
		if !p.row("p2").NoGPU {
			t.Error("the second job counts as GPU time")
		}
	})
}

func TestReservedWorkerRunsNothingElseAndIsNoGPU(t *testing.T) {
	play(t, func(p *stage) {
		p.obey(reserveCPU())
		cpu := p.claim("cpu")
		p.accepts(submit("local"), 1)
		p.star("ann", "draft")
		p.dusk(time.Hour, 0)
		p.pass(10 * time.Minute)
		cpu.waits()
		p.wantRunnable("local")
		f := p.s.Forecast()
		if f.NextStart != 0 || len(f.Told) != 1 || f.Told[0].Start != 0 || !strings.HasPrefix(f.Told[0].Reason, "No GPU is online") {
			t.Errorf("the forecast is %+v", f)
		}
		p.do(paidJob("paid"))
		cpu.gets("paid")
	})
}

func TestPaidJobsUseAGPUWithoutAnAvailableWorker(t *testing.T) {
	for name, prepare := range map[string]func(*stage, *queue.Rules){
		"never connected": func(*stage, *queue.Rules) {},
		"lacks the node":  func(p *stage, _ *queue.Rules) { p.claim("cpu", "Other") },
		"went offline": func(p *stage, _ *queue.Rules) {
			p.claim("cpu").hangUp()
			p.pass(time.Minute)
		},
		"paused": func(p *stage, r *queue.Rules) {
			r.Paused.Workers = map[cluster.WorkerID]bool{"cpu": true}
			p.claim("cpu")
		},
		"drained": func(p *stage, r *queue.Rules) {
			r.Draining = map[cluster.NodeID]bool{"node-cpu": true}
			p.claim("cpu")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(p *stage) {
				rules := reserveCPU()
				prepare(p, &rules)
				p.obey(rules)
				p.do(paidJob("p1", "Paid"))
				p.wantRunnable("p1")
				p.claim("gpu").gets("p1")
				if p.row("p1").NoGPU {
					t.Error("the job does not count as GPU time")
				}
			})
		})
	}
}

func TestAMachineCannotReserveItself(t *testing.T) {
	play(t, func(p *stage) {
		p.obey(reserveCPU())
		gpu := p.claim("gpu")
		p.askWith(jobs.Claim{Worker: "other", Node: "node-other", PaidOnly: true})
		p.askWith(jobs.Claim{Worker: "cpu", Node: "another machine with that name"})
		p.do(paidJob("p1"))
		gpu.gets("p1")
	})
}

func TestGPUTimeLimitHoldsPaidJobsOnlyOnGPUs(t *testing.T) {
	play(t, func(p *stage) {
		rules := reserveCPU()
		rules.Limits = func(cluster.User) policy.Limits { return policy.Limits{Minutes: 1} }
		p.obey(rules)
		p.do(submit("long"))
		long := p.claim("gpu").gets("long")
		p.started(long)
		p.work(long, 61)
		if err := p.finish(long); err != nil {
			t.Fatal(err)
		}
		gpu := p.claim("gpu")
		p.do(submit("local"), paidJob("p1"), paidJob("p2"))
		gpu.waits()
		p.wantRunnable()

		first := p.claim("cpu").gets("p1")
		p.started(first)
		p.work(first, 5)
		gpu.waits()
		p.wantRunnable()
		if turn := p.s.Forecast().Turns()[id("p2")]; turn.Worker != "cpu" {
			t.Errorf("the next paid job is told %+v", turn)
		}

		rules.Paused.Workers = map[cluster.WorkerID]bool{"cpu": true}
		p.obey(rules)
		p.work(first, 5)
		gpu.waits()
		p.wantRunnable()
	})
}

func TestStartedPaidJobOutlivesItsLease(t *testing.T) {
	for _, c := range []struct {
		name          string
		silence       time.Duration
		meanwhile     cluster.Command
		before, after jobs.State // the result
	}{
		{"a short outage", ttl + time.Minute, nil, jobs.Running, jobs.Done},
		{"a long outage", time.Hour, nil, jobs.Failed, jobs.Done},
		{"a cancelled job", ttl + 2*time.Second, &jobs.Cancel{IDs: []jobs.ID{id("p1")}}, jobs.Cancelled, jobs.Cancelled},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, func(p *stage) {
				p.do(&state.SetLevel{Level: state.Level}, paidJob("p1"))
				l := p.claim("cpu").gets("p1")
				p.started(l)
				other := p.claim("gpu")
				p.slander("node-cpu")
				if c.meanwhile != nil {
					p.do(c.meanwhile)
				}
				p.pass(c.silence)
				other.waits()
				p.is("p1", string(c.before)+" cpu 1")
				if err := p.finish(l); err != nil {
					t.Fatal(err)
				}
				p.is("p1", string(c.after)+" cpu 1")
			})
		})
	}
}

func TestPaidJobIsNotMovedToALargerGPU(t *testing.T) {
	play(t, func(p *stage) {
		p.do(paidJob("p1"))
		l := p.claim("small").gets("p1")
		p.started(l)
		large := p.askWith(jobs.Claim{Worker: "large", Memory: jobs.Memory{Device: "H100", VRAM: 80 << 30}})
		if moved, err := p.s.OutOfMemory(t.Context(), l, jobs.Memory{Device: "L4", VRAM: 24 << 30}); moved || err != nil {
			t.Errorf("OutOfMemory = %v, %v", moved, err)
		}
		large.waits()
		p.is("p1", "running small 1")
	})
}

func TestPaidJobsAvoidWorkersThatLeaveNodesRunning(t *testing.T) {
	for _, c := range []struct {
		version         string
		cancels, barred bool
	}{{"0.47.9", false, false}, {"0.48.0", false, true}, {"0.100.0", false, true}, {"0.50.0-fork", false, true}, {"0.50.0", true, false}} {
		for _, worker := range []cluster.WorkerID{"gpu", "cpu"} {
			t.Run(fmt.Sprint(worker, c), func(t *testing.T) {
				play(t, func(p *stage) {
					rules := reserveCPU()
					rules.Versions = map[cluster.WorkerID]string{worker: c.version}
					p.obey(rules)
					call := p.askWith(jobs.Claim{Worker: worker, Node: cluster.NodeID("node-" + worker), CancelsTasks: c.cancels})
					p.do(paidJob("p1"))
					if !c.barred {
						call.gets("p1")
						return
					}
					p.pass(time.Minute)
					call.waits()
					if f := p.s.Forecast(); len(f.Told) != 1 || !strings.Contains(f.Told[0].Reason, "could keep spending credits after Stop") {
						t.Errorf("the forecast is %+v", f)
					}
					p.wantRunnable("p1")
					if worker == "gpu" {
						p.do(submit("local"))
						call.gets("local")
					}
					p.claim("other").gets("p1")
				})
			})
		}
	}
}
