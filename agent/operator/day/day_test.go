package day_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/day"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/queue"
)

// shop is the real tables, scheduler and desks, with machines that come when they are woken and go when their hook runs.
type shop struct {
	t *testing.T
	*world.World
	clock *day.Clock
	money *day.Money
	queue *queue.Scheduler

	mu    sync.Mutex
	index uint64
	on    map[cluster.NodeID]int64 // since when
	story []string
}

func (s *shop) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	raw := make([][]byte, len(cmds))
	for i, c := range cmds {
		if err := state.Allows(c.Kind(), false, cluster.Actor(ctx)); err != nil {
			return cluster.Outcome{}, err
		}
		raw[i], _ = state.Encode(c, "", cluster.Actor(ctx))
	}
	s.index++
	body, err := state.DecodeAnswer(s.Apply(s.index, world.Now(), raw)[len(raw)-1])
	return cluster.Outcome{Index: s.index, Body: body}, err
}

var price = jobs.Price{Hour: 2e6, Currency: "EUR"}

// at is a time of the day with whose midnight virtual time begins.
func at(clock string) int64 {
	t, _ := time.Parse(time.DateTime, "2000-01-01 "+clock+":00")
	return t.UnixMilli()
}

func (s *shop) note(words string) { s.story = append(s.story, time.Now().UTC().Format("15:04 ")+words) }

func newShop(t *testing.T) *shop {
	s := &shop{t: t, on: map[cluster.NodeID]int64{}}
	s.World = &world.World{Machine: state.New(slog.New(slog.DiscardHandler)), Propose: s, Machines: func() (out []world.Machine) {
		for _, n := range s.Nodes() {
			m := world.Machine{Node: n, Here: s.on[n.ID] > 0, Workers: []status.Worker{{ID: cluster.WorkerID(n.Name + "/0"), State: "idle"}}}
			if m.Here {
				m.Seen, m.Bill = world.Now(), &reports.Bill{Price: price, Since: s.on[n.ID]}
			}
			out = append(out, m)
		}
		return out
	}}
	s.money = &day.Money{World: s.World, Provider: &verda.Client{}}
	s.clock = &day.Clock{
		World: s.World, Prefetch: func(context.Context) { s.note("prefetch") },
		Warm: func(_ context.Context, w cluster.WorkerID, _ int64) error { s.note("warm " + string(w)); return nil },
		Release: func(_ context.Context, n cluster.NodeID) error {
			s.note("hook " + string(n))
			delete(s.on, n)
			return nil
		},
	}
	s.queue, _ = queue.New(queue.Config{
		Jobs: s.Machine, Propose: s, Watch: func() queue.Watcher { return s.Watch() }, Leads: func() bool { return true }, LeaseTTL: time.Hour,
		Price: func(cluster.WorkerID) jobs.Price { return price },
		Rules: func() queue.Rules {
			r, c := queue.Rules{Draining: map[cluster.NodeID]bool{}}, cmp.Or(s.Settings().Class, &state.Class{})
			for _, n := range s.Nodes() {
				r.Draining[n.ID] = n.Drain != nil
			}
			r.Class = policy.Class{Mode: policy.ClassMode(c.Mode), N: int(c.N), Since: c.Since, Until: c.Until}
			return r
		},
	})
	s.must("", s.Commit(t.Context(), &state.SetLevel{Level: state.Level}))
	time.Sleep(8 * time.Hour)
	go func() { _ = s.queue.Run(t.Context()) }()
	return s
}

func (s *shop) must(_ string, err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) order(o status.Order) {
	s.t.Helper()
	if ctx := cluster.ActedBy(s.t.Context(), "admin"); path.Dir(o.Verb) == "cost" {
		s.must(s.money.Do(ctx, o))
	} else {
		s.must(s.clock.Do(ctx, o))
	}
}

// rent brings a machine whose jobs take four minutes.
func (s *shop) rent(name string) {
	ctx, id := s.t.Context(), cluster.NodeID(name)
	s.on[id] = world.Now()
	s.must("", s.Commit(ctx, &state.PutNode{Node: state.Node{Member: cluster.Member{ID: id, Name: name, Roles: []cluster.Role{cluster.GPU}}}}))
	go func() {
		for ctx.Err() == nil {
			a, _ := s.queue.Claim(ctx, jobs.Claim{Worker: cluster.WorkerID(name + "/0"), Node: id})
			_, _ = s.queue.Started(ctx, a.Lease)
			select {
			case <-ctx.Done():
			case <-time.After(4 * time.Minute):
				_ = s.queue.GpuDone(ctx, a.Lease) // by this the queue learns how long they take
				_ = s.queue.Finish(ctx, jobs.Finish{Lease: a.Lease, State: jobs.Done, History: cluster.Ref(strings.Repeat("a", 64))})
			}
		}
	}()
}

// until lets the leader make its rounds, while somebody queues a job every three minutes of the class.
func (s *shop) until(clock string) {
	stands := func() (mode, concern string) {
		return cmp.Or(s.Settings().Class, &state.Class{}).Mode, append(s.money.Concerns(), status.Problem{})[0].Cause
	}
	for ctx := s.t.Context(); world.Now() < at(clock); time.Sleep(10 * time.Second) {
		if now := world.Now(); now >= at("09:00") && now < at("17:00") && now%180_000 == 0 {
			s.must("", s.Commit(ctx, &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: fmt.Sprint(now)}, BodyHash: "h", Body: []byte("b"), Priority: jobs.Normal, Form: "f"}))
		}
		for len(s.on) < s.clock.Wanted(min(1, s.count().Waiting)) {
			s.rent(fmt.Sprint("gpu", len(s.Nodes())+1))
		}
		mode, concern := stands()
		s.must("", errors.Join(s.clock.Round(ctx), s.money.Round(ctx)))
		if m, c := stands(); m != mode {
			s.note(m)
		} else if c != concern {
			s.note(c)
		}
	}
}

func (s *shop) count() (c jobs.Counts) {
	s.Jobs(func(t *jobs.Table) { c = t.Count() })
	return c
}

func (s *shop) costs() status.Costs {
	var p status.Plan
	s.money.Show(&p, status.Order{})
	return p.Costs
}

func (s *shop) told(want string) {
	if s.t.Helper(); strings.Join(s.story, ", ") != want {
		s.t.Errorf("got  %s\nwant %s", strings.Join(s.story, ", "), want)
	}
}

const morning = "08:30 prefetch, 08:30 warm gpu1/0, 08:30 warm gpu2/0, 08:30 free, "

// Two machines at 2 EUR from 08:30 on have spent 26 EUR at 15:00.
func TestADayWhoseBudgetEndsAtThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(status.Order{Verb: "timetable/day", At: at("09:00"), Until: at("17:00"), N: 2})
		s.order(status.Order{Verb: "timetable/add", Name: "hands-off", At: at("10:00")})
		s.order(status.Order{Verb: "timetable/add", Name: "free", At: at("10:15")})
		s.order(status.Order{Verb: "timetable/add", Name: "sprint", At: at("11:00")})
		s.order(status.Order{Verb: "timetable/move", Step: 6, At: at("10:20")})
		s.order(status.Order{Verb: "timetable/skip", Step: 7})
		s.order(status.Order{Verb: "cost/budget", Amount: "26 eur"})
		s.until("09:00")
		if c := s.costs(); (c.RunsOut-at("15:00"))/60_000 != 0 || (c.Forecast["EUR"]-34e6)/1e5 != 0 {
			t.Errorf("the forecast at nine: %+v", c)
		}
		s.until("18:00")
		s.told(morning + "10:00 hands-off, 10:20 free, 11:45 budget#50, 13:42 budget#80, 15:00 budget#100, 15:10 hook gpu1, 15:10 hook gpu2, 16:50 wind-down, 17:00 free")
		across := 0
		s.Jobs(func(all *jobs.Table) {
			all.Rows(func(j *jobs.Job) bool {
				if j.Started > at("15:00") || j.Started > at("10:00") && j.Started < at("10:20") || j.Started > 0 && j.State != jobs.Done {
					t.Errorf("%+v", j)
				} else if j.Ended > at("15:00") {
					across++
				}
				return true
			})
		})
		c, n := s.costs(), s.count()
		if across == 0 || c.People[0].Millis != int64(n.Done)*240_000 {
			t.Errorf("%d jobs ran to their end after three; %d were done, for %+v", across, n.Done, c.People)
		}
		fmt.Printf("day spent=%q done=%d finished_after_the_budget=%d waiting=%d story=%q\n", c.Spent, n.Done, across, n.Waiting, strings.Join(s.story, ", "))
	})
}

func TestAClassThatGoesOnLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(status.Order{Verb: "timetable/day", At: at("09:00"), Until: at("10:00"), N: 2})
		s.order(status.Order{Verb: "cost/budget", Amount: "2 EUR"})
		s.until("09:05")
		s.order(status.Order{Verb: "cost/budget", Amount: "200 EUR"}) // in time: no hook runs
		s.until("09:55")
		s.order(status.Order{Verb: "timetable/move", Step: 4, At: at("10:30")})
		if s.until("10:20"); s.count().Running == 0 || !s.clock.Needed() {
			t.Error("it has ended at the old time")
		}
		s.until("11:00")
		s.told(morning + "08:45 budget#50, 08:54 budget#80, 09:00 budget#100, 09:50 wind-down, 10:30 hook gpu1, 10:30 hook gpu2, 10:30 free")
		if len(s.on) > 0 || s.clock.Needed() {
			t.Error("jobs after the end wake machines")
		}
	})
}

// Nobody led from the first class's beginning until into the second.
func TestAMissedEndDoesNotEndTheNextClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(status.Order{Verb: "timetable/day", At: at("09:00"), Until: at("09:30"), N: 2})
		s.order(status.Order{Verb: "timetable/day", At: at("10:30"), Until: at("12:00"), N: 2})
		s.until("08:40")
		time.Sleep(2 * time.Hour)
		if s.until("11:00"); len(s.Nodes()) != 2 || s.count().Done == 0 || (s.costs().Spent["EUR"]-10e6)/1e5 != 0 {
			t.Errorf("%v, %+v", s.story, s.costs())
		}
	})
}

func TestAMachineCannotSpendTheBudgetBackwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		all, began := make([]world.Machine, 1), world.Now()
		all[0].ID, all[0].Name = "gpu1", "gpu1"
		time.Sleep(24 * time.Hour)
		all[0].Here, all[0].Seen, all[0].Bill = true, world.Now(), &reports.Bill{Price: price, Since: began}
		s.Machines = func() []world.Machine { return all }
		if err := s.money.Round(t.Context()); err != nil {
			t.Fatal(err)
		}
		if r := s.Operations().Ledger.Last(all[0].ID); r.Price != price || r.Until-r.From > 120_000 {
			t.Errorf("%+v", r)
		}
	})
}

func TestCostsTellNamesakesApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.order(status.Order{Verb: "timetable/day", At: at("09:00"), Until: at("17:00"), N: 2})
		s.until("09:30")
		for _, c := range []struct{ user, want string }{{"ann", "Ann Lee"}, {"ann2", "Ann Lee (ann)"}} {
			card := people.Pass{ID: c.user, Kind: people.Card, Until: at("23:00"), Left: 1}
			s.asInstructor(&people.GiveCard{Name: cluster.User(c.user), Title: "Ann Lee", Hash: "h", New: true, Card: card})
			if got := s.costs().People[0].Name; got != c.want {
				t.Errorf("the costs name %q, want %q", got, c.want)
			}
		}
	})
}
