package queue_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/queue"
)

// star asks for a daily that is thought to take a minute.
func (p *stage) star(u cluster.User, name string, classes ...string) {
	job := submit(name, classes...)
	job.ID.User, job.Form = u, "full"
	p.do(&dailies.Ask{Wish: dailies.Wish{Job: *job, Draft: name, Guess: 60_000}})
}

// dusk opens a night, with a budget in cents. A minute of a GPU costs five.
func (p *stage) dusk(long time.Duration, cents int64) {
	p.do(&dailies.SetNight{Plan: dailies.Plan{Until: time.Now().Add(long).UnixMilli(), Budget: cents * 10_000, Currency: "EUR"}})
}

func (p *stage) night() (n dailies.Night, rows []dailies.Daily) {
	p.machine.Dailies(func(t *dailies.Table, _ *jobs.Table) { n, rows = t.Night(time.Now().UnixMilli()), t.Snapshot().Rows })
	return n, rows
}

func (p *stage) dailiesAre(want string) {
	p.t.Helper()
	var got []string
	_, rows := p.night()
	for _, d := range rows {
		got = append(got, fmt.Sprint(d.State, " ", d.Tries))
	}
	if strings.Join(got, ", ") != want {
		p.t.Fatalf("the dailies are %q, want %s", got, want)
	}
}

// gpu works until the scheduler ends. A daily takes so many seconds, any other job ten; it hears of
// a cancel within a second and takes one more to stop. Errors show in what becomes of the jobs.
func (p *stage) gpu(name cluster.WorkerID, seconds func() int) {
	ctx, s := p.ctx, p.s
	go func() {
		for {
			a, err := s.Claim(ctx, jobs.Claim{Worker: name, Classes: map[string]bool{}})
			if err != nil {
				return
			}
			left, end := 10, jobs.Done
			if a.Row.Priority == jobs.Overnight {
				left = seconds()
			}
			_, _ = s.Started(ctx, a.Lease)
			for ; left > 0 && aSecond(ctx) && end == jobs.Done; left-- {
				if v, _ := s.Renew(ctx, a.Lease); v != jobs.Go {
					end = jobs.Cancelled
				}
			}
			_ = s.GpuDone(ctx, a.Lease)
			_ = s.Finish(ctx, jobs.Finish{Lease: a.Lease, State: end, History: history})
		}
	}()
}

func aSecond(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Second):
		return true
	}
}

func always(n int) func() int { return func() int { return n } }

// Twenty people star sixty drafts, one of them 22 before anybody else. The budget pays for forty
// and a half: somebody works on in the night, and what is stopped for them is paid too.
func TestSixtyStarsAndABudgetForForty(t *testing.T) {
	play(t, func(p *stage) {
		for i := range 60 {
			p.star(cluster.User(fmt.Sprintf("user%03d", max(1, i/2-9))), fmt.Sprint("d", i))
		}
		for i, name := range []cluster.WorkerID{"a", "b"} {
			dice := rand.New(rand.NewPCG(uint64(i), 16))
			p.gpu(name, func() int { return 118 + dice.IntN(5) }) // twice what was guessed
		}
		p.pass(time.Minute)
		if n, _ := p.night(); n.Spent > 0 {
			t.Fatal("dailies ran by day")
		}
		p.dusk(8*time.Hour, 405)
		delay := int64(0)
		for i := range 4 {
			p.pass(250 * time.Second)
			p.do(submit(fmt.Sprint("late", i)))
			p.pass(6 * time.Second)
			j := p.row(fmt.Sprint("late", i))
			if delay = max(delay, j.Started-j.Created); j.Started == 0 || delay > 5000 {
				t.Fatalf("a job waits for dailies: %+v", j)
			}
		}
		p.pass(40 * time.Minute)
		n, rows := p.night()
		done, stopped := map[cluster.User]int{}, int64(0)
		for _, d := range rows {
			if stopped += d.Tries; d.State == dailies.Done {
				done[d.Job.ID.User]++
				stopped--
			}
		}
		percent := 100 * float64(n.Spent) / float64(n.Budget)
		fmt.Printf("dailies stars=%d done=%d people=%d spent_percent=%.1f stopped=%d longest_delay_ms=%d\n", len(rows), n.Done, len(done), percent, stopped, delay)
		if n.Done != 40 || percent < 98 || percent > 102 || stopped != 4 {
			t.Error("want 40 done, the budget spent within 2 %, and one daily stopped for each job")
		}
		for u, n := range done {
			if n != 2 {
				t.Errorf("%s got %d, want 2", u, n)
			}
		}
	})
}

func TestDailyThatTakesFarLongerStopsAtTheBudgetOrAtDawn(t *testing.T) {
	for name, cents := range map[string]int64{"budget": 50, "dawn": 0} {
		t.Run(name, func(t *testing.T) {
			play(t, func(p *stage) {
				p.star("ann", "d")
				p.gpu("a", always(9000))
				p.dusk(time.Duration(10+cents)*time.Minute, cents)
				p.pass(12 * time.Minute)
				p.dailiesAre("waiting 1")
				if n, _ := p.night(); n.Spent < 500_000 || n.Spent > 510_000 {
					t.Errorf("%d spent, want 50 cents", n.Spent)
				}
				p.do(&dailies.SetNight{})
				p.dusk(time.Duration(10+cents)*time.Minute, cents)
				p.pass(time.Minute)
				p.dailiesAre("waiting 1") // it does not take the next night too
			})
		})
	}
}

// The class was wound down, and its limits are the day's. A pause is the instructor's brake.
func TestDailiesPassTheLimitsOfTheDayButNoPause(t *testing.T) {
	play(t, func(p *stage) {
		rules := queue.Rules{
			Paused: policy.Pause{All: true}, Class: policy.Class{Mode: policy.WindDown, Until: time.Now().UnixMilli()},
			Limits: func(cluster.User) policy.Limits { return policy.Limits{Running: 1, Minutes: 1} },
		}
		p.obey(rules)
		p.star("user001", "d")
		p.star("user001", "e")
		p.do(submit("left"))
		p.gpu("a", always(100))
		p.dusk(time.Hour, 0)
		p.pass(time.Minute)
		p.dailiesAre("waiting 0, waiting 0")
		rules.Paused.All = false
		p.obey(rules)
		p.pass(2 * time.Minute)
		p.dailiesAre("done 1, rendering 1") // nothing stops for a job that may not begin
		rules.Class = policy.Class{}
		p.obey(rules)
		p.pass(5 * time.Second)
		p.is("left", "running a 1")
	})
}

func TestDailyThatCannotBeginHoldsNobodyUp(t *testing.T) {
	play(t, func(p *stage) {
		p.star("user001", "rare", "NodeThatNobodyHas")
		p.star("user001", "d")
		p.do(submit("d-1"), &jobs.Cancel{IDs: []jobs.ID{id("d-1")}})
		p.gpu("a", always(10))
		p.dusk(time.Hour, 0)
		p.pass(time.Minute)
		p.dailiesAre("waiting 0, done 2")
	})
}

func TestNightOutlivesItsLeaderAndItsGPU(t *testing.T) {
	play(t, func(p *stage) {
		p.star("ann", "d")
		p.gpu("a", always(60))
		p.dusk(time.Hour, 100)
		p.pass(30 * time.Second)
		p.stop()
		p.start()
		p.gpu("b", always(60))
		p.pass(3 * time.Minute)
		p.dailiesAre("done 1")
		if n, _ := p.night(); n.Spent < 75_000 {
			t.Errorf("%d spent: the attempt that was lost is not paid", n.Spent)
		}
	})
}

func TestDailyThatWasStoppedByItsOwnerStaysSo(t *testing.T) {
	play(t, func(p *stage) {
		p.star("user001", "d")
		p.star("ann", "e")
		p.gpu("a", always(60))
		p.dusk(time.Hour, 0)
		p.do(&dailies.Withdraw{ID: id("d")})
		p.pass(10 * time.Second)
		p.dailiesAre("cancelled 1, rendering 1")
		p.do(&jobs.Clear{User: "ann", All: true})
		p.dailiesAre("cancelled 1")
	})
}

// The GPU hears of the interruption when it has nothing left to stop.
func TestInterruptedRenderThatFinishesIsNotRepeated(t *testing.T) {
	for name, interrupt := range map[string][]cluster.Command{
		"a job":           {submit("p")},
		"an urgent job":   {submit("p"), &jobs.Now{IDs: []jobs.ID{id("p")}}},
		"the night's end": {&dailies.SetNight{}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(p *stage) {
				p.do(&state.SetLevel{Level: state.Level})
				p.do(&dailies.Ask{Wish: dailies.Wish{Job: jobs.Submit{ID: id("d"), BodyHash: "h", Body: []byte("body of d-1")}}})
				p.dusk(time.Hour, 0)
				render := p.claim("a").gets("d-1")
				p.started(render)
				p.do(interrupt...)
				p.pass(100 * time.Millisecond)
				p.verdict(render, jobs.Stop)
				if err := p.finish(render); err != nil {
					t.Fatal(err)
				}
				p.dailiesAre("done 1")
				if j := p.row("d-1"); j.State != jobs.Done || j.Reason != "" {
					t.Errorf("the job is %s: %q", j.State, j.Reason.Say())
				}
			})
		})
	}
}

// A test job has this priority at night.
func TestLowPriorityJobNeitherInterruptsNorDelaysRenders(t *testing.T) {
	play(t, func(p *stage) {
		p.star("ann", "d")
		p.star("ann", "e")
		p.gpu("a", always(20))
		p.dusk(time.Hour, 0)
		p.pass(5 * time.Second)
		check := submit("check")
		check.Priority = jobs.Overnight
		p.do(check)
		p.pass(20 * time.Second)
		p.is("check", "running a 1")
		p.pass(20 * time.Second)
		p.dailiesAre("done 1, rendering 1")
	})
}
