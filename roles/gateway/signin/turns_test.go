package signin

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// queue lets waiters come in an order and notes in which they go.
type queue struct {
	*turns
	mu   sync.Mutex
	went []string
	has  *turn // who has the turn
	all  sync.WaitGroup
}

// come lets somebody wait; they keep their turn until next is called.
func (q *queue) come(name string, t turn) {
	q.all.Go(func() {
		if err := q.take(context.Background(), &t); err != nil {
			return
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.went = append(q.went, name); t.real {
			q.has = &t
		}
	})
	synctest.Wait()
}

func (q *queue) next() { q.give(q.has); synctest.Wait() }

// TestWhoIsNext: a flood waits behind everybody who is not part of it.
func TestWhoIsNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{turns: newTurns(1)}
		q.come("first", turn{from: "attackers"})
		q.come("again", turn{from: "attackers", asked: 1})
		for i := range 3 {
			q.come(fmt.Sprint("flood", i), turn{from: "attackers"})
		}
		q.come("made up", turn{from: "attackers", nobody: true})
		q.come("newcomer", turn{from: "elsewhere"})
		q.come("known", turn{known: true, asked: 5, from: "attackers"})
		for range 6 {
			q.next()
		}
		q.all.Wait()
		// The made-up name has its turn beside another's.
		if got := strings.Join(q.went, ", "); got != "first, known, newcomer, made up, flood2, flood1, flood0, again" && got != "first, known, newcomer, flood2, made up, flood1, flood0, again" {
			t.Errorf("went: %s", got)
		}
		if q.next(); q.free != 1 {
			t.Errorf("%d turns are free", q.free)
		}
	})
}

// TestWhoGivesUpLeavesNoTurnBehind: a turn that comes at the moment in which its
// waiter gives up goes to the next.
func TestWhoGivesUpLeavesNoTurnBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTurns(1)
		first := &turn{from: "a"}
		if err := q.take(context.Background(), first); err != nil {
			t.Fatal(err)
		}
		var all sync.WaitGroup
		codes := make([]cluster.Code, 100)
		for i := range codes {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Duration(i%7)*time.Second)
				defer cancel()
				turn := &turn{from: fmt.Sprint(i), nobody: i%10 == 0}
				err := q.take(ctx, turn)
				if codes[i] = cluster.CodeOf(err); err == nil {
					time.Sleep(time.Second)
					q.give(turn)
				}
			})
		}
		time.Sleep(3 * time.Second)
		q.give(first)
		all.Wait()
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.free != 1 || len(q.waiting) != 0 || len(q.had) != 0 {
			t.Errorf("%d free, %d wait, %d counted", q.free, len(q.waiting), len(q.had))
		}
		for i, c := range codes {
			if c != "" && c != cluster.Unavailable {
				t.Errorf("waiter %d: %q", i, c)
			}
		}
	})
}

// TestWaitingIsBounded: when too many wait, who would be last has to go.
func TestWaitingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTurns(1)
		ctx, cancel := context.WithCancel(context.Background())
		_ = q.take(ctx, &turn{from: "a"})
		var all sync.WaitGroup
		var mu sync.Mutex
		out := map[string]int{}
		come := func(from string, asked int) {
			all.Go(func() {
				if q.take(ctx, &turn{from: from, asked: asked}) != nil && ctx.Err() == nil {
					mu.Lock()
					out[from]++
					mu.Unlock()
				}
			})
			synctest.Wait()
		}
		for i := range maxWaiting {
			come("flood", i)
		}
		come("newcomer", 0)
		for i := range 50 {
			come("flood", i)
		}
		if out["flood"] != 51 || out["newcomer"] != 0 {
			t.Errorf("turned away: %v", out)
		}
		cancel()
		all.Wait()
	})
}

func TestNeighbourhoods(t *testing.T) {
	for remote, want := range map[string]string{
		"192.0.2.77": "192.0.2.0/24", "2001:db8:1:2::/64": "2001:db8:1::/48", "2001:db8:1:2::5": "2001:db8:1::/48", "a classroom": "a classroom", "": "",
	} {
		if got := neighbourhood(remote); got != want {
			t.Errorf("%q is of %q, want %q", remote, got, want)
		}
	}
}

func TestSlowHashDoesNotTurnAwayTheNextInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimits(time.Now)
		finishSlowHash := l.wait(t.Context(), &guess{user: "admin", remote: "10.0.0.1"})
		var all sync.WaitGroup
		for asked, wantTurn := range []bool{true, false} {
			all.Go(func() {
				leave := l.wait(t.Context(), &guess{user: "admin", remote: "10.0.1.1", asked: asked})
				if got := leave != nil; got != wantTurn {
					t.Errorf("after %d earlier attempts, got a turn: %t", asked, got)
				}
				if leave != nil {
					leave(right)
				}
			})
		}
		time.Sleep(2 * newWait)
		finishSlowHash(wrong)
		all.Wait()
	})
}
