package carry

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

func TestExportsAreLimitedPerUserAndInTotal(t *testing.T) {
	l := newLimiter()
	for i := range 21 { // a class and its teacher
		user := cluster.User(fmt.Sprint("user", i))
		for range maxExportsPerUser {
			if _, err := l.acquire(user); err != nil {
				t.Fatalf("%s: %v", user, err)
			}
		}
		if _, err := l.acquire(user); !errors.Is(err, errUserExports) {
			t.Fatalf("%s, over the limit: %v", user, err)
		}
	}
	release, err := l.acquire("guest")
	if err != nil {
		t.Fatal(err)
	}
	release()
	release()
	if _, err := l.acquire("guest"); err != nil {
		t.Errorf("after a release: %v", err)
	}
	if _, err := l.acquire("guest"); !errors.Is(err, errBusy) {
		t.Errorf("over the total: %v", err)
	}
}

func TestTwentyExportsArePreparedFourAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := newLimiter(), time.Now()
		var all sync.WaitGroup
		var active atomic.Int32
		for range 20 {
			all.Go(func() {
				done, err := l.awaitTurn(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				defer done()
				defer active.Add(-1)
				if n := active.Add(1); n > maxPreparing {
					t.Errorf("%d at once", n)
				}
				time.Sleep(10 * time.Second)
			})
		}
		all.Wait()
		if took := time.Since(began); took != 50*time.Second {
			t.Errorf("took %s", took)
		}
		for range maxPreparing {
			if _, err := l.awaitTurn(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := l.awaitTurn(t.Context()); !errors.Is(err, errBusy) {
			t.Errorf("a wait that never ends: %v", err)
		}
	})
}
