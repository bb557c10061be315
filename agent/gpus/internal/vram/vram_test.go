package vram

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

const gib = 1 << 30

// card has 25 GiB, of which the driver takes one. Its processes need two seconds to unload.
type card struct {
	*GPU
	t       *testing.T
	tenants [3]*Tenant
	holds   [3]atomic.Int64 // in GiB
	other   atomic.Int64    // another program's GiB
	hung    atomic.Bool
}

func withCard(t *testing.T, test func(*card)) {
	synctest.Test(t, func(t *testing.T) {
		c := &card{t: t}
		c.GPU = New(Config{Total: 25 * gib, Logger: slog.New(slog.DiscardHandler), Used: func(context.Context) (int64, error) {
			if c.hung.Load() {
				<-t.Context().Done()
				return 0, errors.New("the driver has hung")
			}
			return (1 + c.other.Load() + c.holds[0].Load() + c.holds[1].Load() + c.holds[2].Load()) * gib, nil
		}})
		for i := range c.tenants {
			c.tenants[i] = c.Join(func(context.Context) error {
				time.AfterFunc(2*time.Second, func() { c.holds[i].Store(0) })
				return nil
			})
		}
		test(c)
	})
}

// ask returns a channel that receives the job's Use when it is admitted.
func (c *card) ask(tenant int, form string) chan *Use {
	admitted := make(chan *Use, 1)
	go func() {
		if u, err := c.tenants[tenant].Admit(c.t.Context(), &jobs.Job{Form: form, Models: []string{form}}); err == nil {
			admitted <- u
		}
	}()
	synctest.Wait()
	return admitted
}

// run runs a job that briefly needs size GiB and leaves half of that loaded.
func (c *card) run(tenant int, form string, size int64, complete bool) {
	u := <-c.ask(tenant, form)
	before := c.holds[tenant].Add(size) - size
	time.Sleep(time.Second)
	c.holds[tenant].Store(before + size/2)
	time.Sleep(time.Second)
	u.Release(complete)
	synctest.Wait()
}

func (c *card) expectWaiting(what string, admitted chan *Use) {
	c.t.Helper()
	time.Sleep(time.Minute)
	if len(admitted) > 0 {
		c.t.Fatalf("%s was admitted", what)
	}
}

func TestPeakIsMeasuredWithoutWhatEarlierJobsLeft(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "large", 20, true)
		c.run(1, "medium", 10, true)
		c.run(1, "small", 4, true)
		c.run(2, "cached", 2, false)
		got := c.Describe()
		want := map[string]int64{"large": 22 * gib, "medium": 11 * gib, "small": withMargin(4 * gib)}
		if got.Capacity != 24*gib || fmt.Sprint(got.Peaks) != fmt.Sprint(want) {
			t.Errorf("got %+v, want the peaks %v", got, want)
		}
	})
}

func TestJobsStartTogetherOnlyIfTheyFit(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "medium", 10, true)
		began := time.Now()
		first, _ := <-c.ask(0, "medium"), <-c.ask(1, "medium")
		if waited := time.Since(began); waited > 0 || c.holds[0].Load() == 0 {
			t.Errorf("jobs that fit waited %s, or lost their models", waited)
		}
		third := c.ask(2, "medium")
		c.expectWaiting("a third job", third)
		first.Release(true)
		<-third
		if c.holds[0].Load() != 0 {
			t.Error("a job started before the idle process had unloaded")
		}
	})
}

func TestUnmeasuredJobRunsAloneAndIsNotOvertaken(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "small", 4, true)
		running := <-c.ask(0, "small")
		unmeasured, small := c.ask(1, "new"), c.ask(2, "small")
		c.expectWaiting("an unmeasured job beside another", unmeasured)
		c.expectWaiting("a small job behind it", small)
		running.Release(true)
		running = <-unmeasured
		c.expectWaiting("a small job beside an unmeasured one", small)
		running.Release(true)
		<-small
	})
}

func TestIdleProcessKeepsItsModelsWhileThereIsRoom(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "small", 4, true)
		c.run(0, "medium", 10, true)
		c.run(1, "small", 4, true)
		if c.holds[0].Load() == 0 {
			t.Error("the idle process was unloaded")
		}
	})
}

func TestAnotherProgramReducesTheCapacity(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "small", 4, true)
		c.other.Store(8)
		c.run(0, "medium", 10, true)
		if got := c.Describe(); got.Capacity != 16*gib || got.Peaks["medium"] < 11*gib {
			t.Errorf("got %+v", got)
		}
	})
}

func TestOnlyAJobThatSharedTheGPUIsRetriedAlone(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "small", 4, true)
		c.run(0, "medium", 10, true)
		first, second := <-c.ask(0, "medium"), <-c.ask(1, "small")
		if !first.OutOfMemory() || len(c.Describe().Peaks) != 0 {
			t.Fatalf("not retried, or the peaks were kept: %v", c.Describe().Peaks)
		}
		first.Release(false)
		second.Release(true)
		again := <-c.ask(0, "medium")
		if again.OutOfMemory() {
			t.Error("a job that had the whole GPU is retried")
		}
		again.Release(false)
	})
}

func TestJobsRunOneAtATimeWhileTheDriverHangs(t *testing.T) {
	withCard(t, func(c *card) {
		first := <-c.ask(0, "small")
		c.hung.Store(true)
		second := c.ask(1, "small")
		c.expectWaiting("a second job", second)
		first.Release(true)
		(<-second).Release(true)
		if peaks := c.Describe().Peaks; len(peaks) != 0 {
			t.Errorf("measured %v", peaks)
		}
	})
}

func TestCancelledWaitHoldsNothing(t *testing.T) {
	withCard(t, func(c *card) {
		c.run(0, "small", 4, true)
		<-c.ask(0, "small")
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		if _, err := c.tenants[1].Admit(ctx, &jobs.Job{Form: "new"}); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v", err)
		}
		<-c.ask(2, "small")
	})
}

func TestPeakWithoutAnEncoderHoldsUntilACompleteRunReplacesIt(t *testing.T) {
	withCard(t, func(c *card) {
		expectPeak := func(size int64) {
			t.Helper()
			synctest.Wait()
			if got := c.Describe().Peaks["seeds"]; got != withMargin(size*gib) {
				c.t.Fatalf("the peak is %d, want that of %d GiB", got, size)
			}
		}
		u := <-c.ask(0, "seeds")
		c.holds[0].Store(4)
		u.ReleaseProvisional()
		expectPeak(4)
		u = <-c.ask(0, "seeds")
		if c.holds[0].Load() == 0 {
			c.t.Error("the next seed unloaded the models")
		}
		beside := <-c.ask(1, "seeds")
		c.holds[1].Store(4)
		u.Release(true)
		beside.Release(true)
		expectPeak(4) // Neither had the GPU to itself.

		c.tenants[1].Leave()
		c.holds[1].Store(0)
		c.run(0, "seeds", 6, true)
		expectPeak(10)
		c.run(0, "seeds", 6, true)
		expectPeak(10)
	})
}
