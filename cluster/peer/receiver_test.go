package peer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// After a takeover, a link still carries events that rely on entries of the abandoned history.
func TestAbandonedEventsDoNotDelayReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replica := state.New(slog.New(slog.DiscardHandler))
		var shown []uint64
		var reported time.Time
		r := &Receiver{
			Replica: replica,
			Event:   func(_ Who, e jobs.Event) { shown = append(shown, e.Index) },
			Report:  func(Who, []byte) { reported = time.Now() },
		}
		here, there := net.Pipe()
		ended := make(chan error)
		go func() { ended <- r.take(context.Background(), there) }()
		send := func(p parcel) {
			if err := writeFrame(here, p); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		began := time.Now()
		for i := range uint64(90) {
			send(parcel{Event: &jobs.Event{Index: 100 + i/10}})
		}
		send(parcel{Report: []byte("{}")})
		if delay := reported.Sub(began); reported.IsZero() || delay > indexWithin {
			t.Errorf("the report was delayed by %s", delay)
		}
		// Events of the current history still wait for their entries, below and beyond the abandoned ones.
		for _, index := range []uint64{5, 101} {
			replica.Apply(index-1, 1, nil)
			send(parcel{Event: &jobs.Event{Index: index}})
			replica.Apply(index, 1, nil)
			synctest.Wait()
		}
		if err := here.Close(); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != nil && !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		if want := []uint64{5, 101}; !slices.Equal(shown, want) {
			t.Errorf("got the events %v, want %v", shown, want)
		}
	})
}
