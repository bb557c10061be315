package life

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/coreos/go-systemd/v22/daemon"
)

// Service tells the machine's service manager (systemd) how this node is: when
// it can take work, what it waits for, that it stops, and at every beat that it
// is alive. A node that hangs misses its beats and is started again; one that is
// busy, or that others keep from being ready, does not.
type Service struct {
	Log   *slog.Logger
	Tell  func(state string) error        // nil: this node has no service manager
	Watch time.Duration                   // how long the manager waits for a beat, 0 = for ever
	State func() (ready bool, say string) // may not wait
	Alive func(context.Context) error

	mu     sync.Mutex
	ending bool
}

// lookEvery is the pace at which a change of state is noticed.
const lookEvery = time.Second

// ServiceManager is how the manager that started this process wants to be told,
// and how often: both zero if there is none. It counts for this process alone.
func ServiceManager() (tell func(state string) error, watch time.Duration, err error) {
	if there, err := daemon.SdNotify(false, "STATUS=starting"); !there {
		return nil, 0, err
	}
	watch, err = daemon.SdWatchdogEnabled(false)
	return func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	}, watch, err
}

// OfManager reports whether a key of the environment is between the service
// manager and this process: ComfyUI must not speak in its name.
func OfManager(key string) bool {
	return key == "NOTIFY_SOCKET" || strings.HasPrefix(key, "WATCHDOG_")
}

// Run tells until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	if s.Tell == nil {
		<-ctx.Done()
		return nil
	}
	beat := config.Opening / 4
	if s.Watch > 0 {
		beat = min(beat, s.Watch/4)
	}
	tick := time.NewTicker(min(lookEvery, beat))
	defer tick.Stop()
	var (
		ready bool
		said  string
		next  = time.Now()
	)
	for {
		is, say := s.State()
		switch {
		case is && !ready:
			ready = true
			s.say(daemon.SdNotifyReady + "\nSTATUS=" + say)
		case say != said:
			s.say("STATUS=" + say)
		}
		said = say
		if now := time.Now(); !now.Before(next) {
			next = now.Add(beat)
			s.beat(ctx, beat, ready)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// beat tells that the node is alive, if it is.
func (s *Service) beat(ctx context.Context, within time.Duration, ready bool) {
	asking, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if err := s.Alive(asking); err != nil {
		if ctx.Err() == nil {
			s.Log.Error("the agent is not responding; the service manager will restart it if this continues", "err", err)
		}
		return
	}
	if ready {
		s.say(daemon.SdNotifyWatchdog)
		return
	}
	s.say(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", config.Opening.Microseconds()))
}

// Stopping tells that the node ends; nothing is told after that.
func (s *Service) Stopping() {
	s.say(daemon.SdNotifyStopping + "\nSTATUS=stopping")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ending = true
}

func (s *Service) say(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Tell == nil || s.ending {
		return
	}
	if err := s.Tell(text); err != nil {
		s.Log.Warn("could not notify the service manager", "err", err)
	}
}
