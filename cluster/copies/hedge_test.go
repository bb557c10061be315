package copies_test

import (
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob/blobtest"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// answersAfter delays every request; an hour stands for a machine that is asleep.
func answersAfter(delay time.Duration) harm {
	return func(_ *source, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for waited := time.Duration(0); waited < delay; waited += 100 * time.Millisecond {
				if r.ContentLength > 0 && delay == time.Hour { // The server only notices a hang-up while reading.
					_, _ = r.Body.Read(make([]byte, 1024))
				}
				select {
				case <-r.Context().Done():
					return
				case <-time.After(100 * time.Millisecond):
				}
			}
			next.ServeHTTP(w, r)
		})
	}
}

func TestResultWaitsForOneCopyUnlessTwoAreRequired(t *testing.T) {
	const far, asleep = 300 * time.Millisecond, time.Hour
	raw := []byte("a result")
	ref := blobtest.Digest(raw)
	for name, tt := range map[string]struct {
		delays []time.Duration
		acks   int
		took   time.Duration
		stored []bool
	}{
		"second holder far":          {[]time.Duration{0, far}, 1, 0, []bool{true, false}},
		"second holder asleep":       {[]time.Duration{0, asleep}, 1, 0, []bool{true, false}},
		"first holder falls silent":  {[]time.Duration{asleep, 0}, 1, time.Second, []bool{false, true}},
		"two copies":                 {[]time.Duration{0, far, 0}, 2, far, []bool{true, true, false}},
		"two copies with one holder": {[]time.Duration{0}, 2, 0, []bool{true}},
	} {
		t.Run(name, func(t *testing.T) {
			var setup fair
			for _, delay := range tt.delays {
				setup.harms = append(setup.harms, answersAfter(delay))
			}
			at(t, setup, func(t *testing.T, m *market) {
				keep(t, m.local, raw)
				m.depot.Acks = tt.acks
				began := time.Now()
				if err := m.depot.Keep(t.Context(), jobs.Lease{}, ref); err != nil || time.Since(began) != tt.took {
					t.Errorf("Keep returned %v after %s, want success after %s", err, time.Since(began), tt.took)
				}
				began = time.Now()
				if _, ok := m.depot.Kept(t.Context(), jobs.Lease{}, ref); !ok || time.Since(began) > tt.took {
					t.Errorf("Kept returned %v after %s", ok, time.Since(began))
				}
				for i, want := range tt.stored {
					if _, got := m.sources[i].store.Has(t.Context(), ref); got != want {
						t.Errorf("holder %d has the result: %v, want %v", i, got, want)
					}
				}
			})
		})
	}
}

func TestResultStaysHereUntilTheRequiredSecondCopyExists(t *testing.T) {
	raw := []byte("a result")
	ref := blobtest.Digest(raw)
	var back atomic.Bool
	away := func(_ *source, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !back.Load() {
				panic(http.ErrAbortHandler)
			}
			next.ServeHTTP(w, r)
		})
	}
	at(t, fair{harms: []harm{nil, away}}, func(t *testing.T, m *market) {
		keep(t, m.local, raw)
		m.depot.Acks = 2
		if err := m.depot.Keep(t.Context(), jobs.Lease{}, ref); cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("with one copy, Keep returned %v", err)
		}
		blobtest.Expect(t, m.local, ref, raw)
		back.Store(true)
		if err := m.depot.Keep(t.Context(), jobs.Lease{}, ref); err != nil {
			t.Error(err)
		}
		for i, s := range m.sources {
			if got := s.taken.Load(); got != int64(len(raw)) {
				t.Errorf("holder %d was sent %d bytes, want %d", i, got, len(raw))
			}
		}
	})
}

func TestHolderKeepsItsOwnCopyWhenItReplicates(t *testing.T) {
	raw := []byte("a result")
	ref := blobtest.Digest(raw)
	at(t, fair{harms: make([]harm, 1)}, func(t *testing.T, m *market) {
		keep(t, m.local, raw)
		if err := m.depot.Replicate(t.Context(), jobs.Lease{}, ref); err != nil {
			t.Error(err)
		}
		blobtest.Expect(t, m.local, ref, raw)
		blobtest.Expect(t, m.sources[0].store, ref, raw)
	})
}

func TestReplicateWaitsWhileDiscoveryFails(t *testing.T) {
	depot := copies.Depot{
		Holders:     func() []cluster.NodeID { return nil },
		FindHolders: func() ([]cluster.NodeID, error) { return nil, net.ErrClosed },
	}
	if err := depot.Replicate(t.Context(), jobs.Lease{}, blobtest.Digest(nil)); cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("Replicate returned %v", err)
	}
}

func TestCopyConfirmedToAnEarlierAttemptDoesNotCount(t *testing.T) {
	raw := []byte("a result")
	ref := blobtest.Digest(raw)
	var back atomic.Bool
	away := func(_ *source, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !back.Load() {
				panic(http.ErrAbortHandler)
			}
			next.ServeHTTP(w, r)
		})
	}
	at(t, fair{harms: []harm{nil, away}}, func(t *testing.T, m *market) {
		keep(t, m.local, raw)
		m.depot.Acks = 2
		if err := m.depot.Keep(t.Context(), jobs.Lease{Epoch: 1}, ref); cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("with one copy, Keep returned %v", err)
		}
		if err := m.sources[0].store.Remove(ref); err != nil {
			t.Error(err)
		}
		back.Store(true)
		if err := m.depot.Keep(t.Context(), jobs.Lease{Epoch: 2}, ref); err != nil {
			t.Error(err)
		}
		for _, s := range m.sources {
			blobtest.Expect(t, s.store, ref, raw)
		}
	})
}

func TestResultWaitsForAnOfflineServerUntilItReturnsOrIsRemoved(t *testing.T) {
	raw, lease := []byte("a result"), jobs.Lease{Epoch: 1}
	ref := blobtest.Digest(raw)
	for others := 1; others <= 2; others++ { // One if this machine is a holder itself.
		for _, returns := range []bool{true, false} {
			at(t, fair{harms: make([]harm, others)}, func(t *testing.T, m *market) {
				all, online, members := m.depot.Holders(), others-1, others
				m.depot.Acks = 2
				m.depot.Holders = func() []cluster.NodeID { return all[:online] }
				m.depot.HasHolders = func(n int) bool { return members >= n }
				store := m.depot.Keep
				if others == 1 {
					store = m.depot.Replicate
				}
				keep(t, m.local, []byte("capabilities"))
				if err := store(t.Context(), jobs.Lease{}, blobtest.Digest([]byte("capabilities"))); err != nil {
					t.Errorf("a worker cannot register: %v", err)
				}
				keep(t, m.local, raw)
				if err := store(t.Context(), lease, ref); cluster.CodeOf(err) != cluster.Unavailable || !m.depot.AwaitsSecondCopy() {
					t.Errorf("with one copy: %v, waiting = %v", err, m.depot.AwaitsSecondCopy())
				}
				blobtest.Expect(t, m.local, ref, raw)
				time.Sleep(48 * time.Hour)
				for _, s := range m.sources[:online] { // Its cleanup has run.
					if err := s.store.Remove(ref); err != nil {
						t.Error(err)
					}
				}
				if returns {
					online++
				} else {
					members--
				}
				if err := store(t.Context(), lease, ref); err != nil || m.depot.AwaitsSecondCopy() {
					t.Errorf("afterwards: %v, waiting = %v", err, m.depot.AwaitsSecondCopy())
				}
				for _, s := range m.sources[:online] {
					blobtest.Expect(t, s.store, ref, raw)
				}
			})
		}
	}
}
