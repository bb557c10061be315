package queue_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/roles/queue"
)

const (
	renderTime = 40 * time.Second
	newcomer   = cluster.User("newcomer")
)

// simulatedClass runs workers that take renderTime for every job.
type simulatedClass struct {
	*stage
	workers []*simulatedWorker
	queued  int
}

type simulatedWorker struct {
	name  string
	claim *call // nil while it runs a job
	lease jobs.Lease
	ends  time.Time
}

// newSimulatedClass runs one job per worker, so that the scheduler has learned renderTime.
func newSimulatedClass(p *stage, workers int) *simulatedClass {
	c := &simulatedClass{stage: p}
	for i := range workers {
		name := fmt.Sprintf("mello/%d", i)
		c.workers = append(c.workers, &simulatedWorker{name: name, claim: p.claim(name)})
	}
	c.queue("earlier", workers)
	c.run(renderTime + time.Second)
	return c
}

func (c *simulatedClass) queue(user cluster.User, n int) (last jobs.ID) {
	for range n {
		c.queued++
		job := submit(fmt.Sprint("p", c.queued))
		job.ID.User, job.Form, last = user, "ltx", jobs.ID{User: user, Prompt: job.ID.Prompt}
		c.do(job)
		c.work()
	}
	return last
}

// work lets each worker finish, renew or start a job.
func (c *simulatedClass) work() {
	for _, w := range c.workers {
		if w.claim == nil {
			verdict, err := c.s.Renew(c.t.Context(), w.lease)
			if err != nil {
				c.t.Fatal(err)
			}
			if verdict == jobs.Go && time.Now().Before(w.ends) {
				continue
			}
			if verdict == jobs.Go {
				if err := errors.Join(c.s.GpuDone(c.t.Context(), w.lease), c.finish(w.lease)); err != nil {
					c.t.Fatal(err)
				}
			}
			w.claim = c.claim(w.name)
		}
		select {
		case a := <-w.claim.got:
			w.claim, w.lease, w.ends = nil, a.Lease, time.Now().Add(renderTime)
			c.started(a.Lease)
			synctest.Wait()
		default:
		}
	}
}

func (c *simulatedClass) run(d time.Duration) {
	for range d / time.Second {
		c.pass(time.Second)
		c.work()
	}
}

// compare reads the estimate, queues a job for a user and runs the class until that job
// starts. It returns the job's wait, or -1 if the job was still waiting after 20 minutes.
func (c *simulatedClass) compare(user cluster.User) time.Duration {
	c.t.Helper()
	c.run(time.Second)
	estimate, queuedAt := c.s.StartOf(jobs.Job{ID: jobs.ID{User: user}, Priority: jobs.Normal, Form: "ltx"}), time.Now().UnixMilli()
	id := c.queue(user, 1)
	var job jobs.Job
	for range 20 * 60 {
		c.machine.Jobs(func(t *jobs.Table) { job, _ = t.Job(id) })
		if job.Started != 0 {
			break
		}
		c.run(time.Second)
	}
	if job.Started != estimate {
		c.t.Errorf("queued at %d: estimated to start at %d, started at %d", queuedAt, estimate, job.Started)
	}
	if job.Started == 0 {
		return -1
	}
	return time.Duration(job.Started-queuedAt) * time.Millisecond
}

func TestLastOfSeveralJobsEndsAsEstimated(t *testing.T) {
	play(t, func(p *stage) {
		p.obey(queue.Rules{Mode: policy.Fair})
		c := newSimulatedClass(p, 2)
		for _, user := range []cluster.User{"bob", "cat", "dan", "eve"} {
			c.queue(user, 6)
		}
		c.run(time.Second)
		ends := c.s.EndsOf(jobs.Job{ID: jobs.ID{User: "ann"}, Priority: jobs.Normal, Form: "ltx"})
		id := c.queue("ann", 4)
		c.run(20 * renderTime)
		var last jobs.Job
		c.machine.Jobs(func(t *jobs.Table) { last, _ = t.Job(id) })
		if len(ends) < 4 || ends[3] != last.Ended || ends[3]-ends[0] < 4*renderTime.Milliseconds() {
			t.Errorf("the jobs were to end at %v, and the fourth ended at %d", ends, last.Ended)
		}
	})
}

func TestNextStartIsWhenTheSchedulerStartsANewJob(t *testing.T) {
	const held = -1
	in := func(d time.Duration) int64 { return time.Now().Add(d).UnixMilli() }
	for name, tt := range map[string]struct {
		rules func(*queue.Rules)
		want  time.Duration
	}{
		// Both GPUs are 11 s into the first two of 40 jobs, queued by two people.
		"fair share":  {func(r *queue.Rules) { r.Mode = policy.Fair }, 29 * time.Second},
		"round robin": {func(r *queue.Rules) { r.Mode = policy.RoundRobin }, 29 * time.Second},
		"fifo":        {func(r *queue.Rules) { r.Mode = policy.FIFO }, 29*time.Second + 19*renderTime},
		"priority":    {func(r *queue.Rules) { r.Mode = policy.Priority }, 29*time.Second + 19*renderTime},
		"boost":       {func(r *queue.Rules) { r.Boosted = map[cluster.User]bool{"ann": true} }, 29*time.Second + 9*renderTime},
		"paused":      {func(r *queue.Rules) { r.Paused.All = true }, held},
		"hands off":   {func(r *queue.Rules) { r.Class.Mode = policy.HandsOff }, held},
		"fifo, one person paused": {func(r *queue.Rules) {
			r.Mode, r.Paused.Users = policy.FIFO, map[cluster.User]bool{"bob": true}
		}, 29*time.Second + 9*renderTime},
		"fifo, one running job each": {func(r *queue.Rules) {
			r.Mode, r.Limits = policy.FIFO, func(cluster.User) policy.Limits { return policy.Limits{Running: 1} }
		}, 29*time.Second + 19*renderTime},
		"fifo, sprint": {func(r *queue.Rules) {
			r.Mode, r.Class = policy.FIFO, policy.Class{Mode: policy.Sprint, N: 2, Since: in(0)}
		}, 29*time.Second + 2*renderTime},
		"wind-down with time left": {func(r *queue.Rules) { r.Class = policy.Class{Mode: policy.WindDown, Until: in(75 * time.Second)} }, 29 * time.Second},
		"wind-down, too late":      {func(r *queue.Rules) { r.Class = policy.Class{Mode: policy.WindDown, Until: in(65 * time.Second)} }, held},
		"fifo, wind-down": {func(r *queue.Rules) {
			r.Mode, r.Class = policy.FIFO, policy.Class{Mode: policy.WindDown, Until: in(5 * time.Minute)}
		}, held},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(p *stage) {
				c := newSimulatedClass(p, 2)
				for range 20 {
					c.queue("ann", 1)
					c.queue("bob", 1)
				}
				c.run(10 * time.Second)
				rules := queue.Rules{Mode: policy.Fair}
				tt.rules(&rules)
				p.obey(rules)
				if got := c.compare(newcomer); got != tt.want {
					t.Errorf("the new job waited %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func TestNextStartInRandomClasses(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			play(t, func(p *stage) {
				random := rand.New(rand.NewPCG(seed, 25))
				rules := queue.Rules{Mode: policy.Modes()[seed%uint64(len(policy.Modes()))]}
				c := newSimulatedClass(p, 1+random.IntN(3))
				if running := random.IntN(3); running > 0 {
					rules.Limits = func(cluster.User) policy.Limits { return policy.Limits{Running: running} }
				}
				p.obey(rules)
				for range random.IntN(8) {
					c.queue(cluster.User(fmt.Sprint("user", random.IntN(5))), 1+random.IntN(4))
					c.run(time.Duration(random.IntN(30)) * time.Second)
				}
				if random.IntN(4) == 0 && len(c.workers) > 1 {
					rules.Paused.Workers = map[cluster.WorkerID]bool{"mello/0": true}
					p.obey(rules)
				}
				user := newcomer
				if rules.Mode != policy.Fair { // There, others' starts aren't exact, and package sim measures them.
					user = cluster.User(fmt.Sprint("user", random.IntN(5)))
				}
				if c.compare(user) < 0 {
					t.Error("the new job never started")
				}
			})
		})
	}
}

func TestNextStartIsForATypicalParticipant(t *testing.T) {
	play(t, func(p *stage) {
		c := newSimulatedClass(p, 1)
		p.obey(queue.Rules{Mode: policy.RoundRobin})
		for _, user := range []cluster.User{"ann", "ann", "bob", "bob"} {
			c.queue(user, 1)
		}
		c.run(time.Second)
		promised := time.Until(time.UnixMilli(c.s.Forecast().NextStart)) - time.Second
		if waited := c.compare("earlier"); waited != promised || waited < 3*renderTime {
			t.Errorf("promised %v, and someone who had already run a job waited %v", promised, waited)
		}
	})
}
