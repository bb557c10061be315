package ffmpeg

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

func TestUsersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiter(1)
		order := make(chan cluster.User, 4)
		var runs sync.WaitGroup
		for _, user := range []cluster.User{"ann", "ann", "ann", "bob"} {
			runs.Go(func() {
				release, err := l.acquire(t.Context(), user)
				if err != nil {
					t.Error(err)
					return
				}
				defer release()
				order <- user
				time.Sleep(time.Second)
			})
			synctest.Wait()
		}
		runs.Wait()
		if got := []cluster.User{<-order, <-order, <-order, <-order}; !slices.Equal(got, []cluster.User{"ann", "bob", "ann", "ann"}) {
			t.Errorf("ran in the order %v", got)
		}
		if len(l.users) != 0 {
			t.Errorf("queues remain: %v", l.users)
		}
	})
}

func TestWaitingIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiter(1)
		release, err := l.acquire(t.Context(), "bob")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		results := make(chan error)
		for range maxRunsOfUser + 1 {
			go func() {
				_, err := l.acquire(ctx, "ann")
				results <- err
			}()
		}
		synctest.Wait()
		cancel()
		busy := 0
		for range maxRunsOfUser + 1 {
			if errors.Is(<-results, ErrBusy) {
				busy++
			}
		}
		if busy != 1 {
			t.Errorf("%d runs were refused, want the one over the limit", busy)
		}
		if _, err := l.acquire(t.Context(), "ann"); !errors.Is(err, ErrBusy) {
			t.Errorf("after the longest wait: %v", err)
		}
		release()
		if len(l.users) != 0 || len(l.slots) != 0 {
			t.Errorf("queues or slots remain: %v, %d", l.users, len(l.slots))
		}
	})
}
