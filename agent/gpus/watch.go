package gpus

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
)

// watchdog does for a rented machine what nobody may be there to do: it hears
// that the machine is about to be taken away, and runs the admin's own command
// when the machine is idle or has lost the workshop. It deletes nothing by itself.
type watchdog struct {
	f       *Fleet
	contact func() time.Time // when the workshop was heard of last
	now     func() time.Time
	run     func(ctx context.Context, event, command string) error
	needed  func(context.Context) bool // a class is on, or dailies are to come

	released atomic.Bool // the timetable or the budget has ended its work
	asked    time.Time   // needed, last
	failed   time.Time   // the idle hook, last
	owed     bool        // the idle hook has not succeeded since the machine was released

	results   waitingResults // may be nil
	discarded bool           // results that waited for disk space were given up, so that the idle hook can run

	deadManFailed time.Time
	pendingNotice chan string // the result of a spot notice check that has not returned yet

	heard time.Time // the latest contact with the workshop, or the start
	mu    sync.Mutex
	busy  time.Time // when a job was there last; mu guards it
	idle  bool      // the hook for this idle time has run
	dead  bool      // and that for this loss
}

// watchEvery is how often it looks: a notice leaves half a minute on some clouds.
const watchEvery = time.Second

func (w *watchdog) watch(ctx context.Context) error {
	w.heard = w.now()
	w.worked(w.heard)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			w.look(ctx)
		}
	}
}

func (w *watchdog) look(ctx context.Context) {
	cfg := w.f.cfg
	now := w.now()
	if cfg.SpotNotice != "" && !w.f.isReclaimed() {
		if notice := w.pollNotice(func() string { return noticed(ctx, cfg.SpotNotice) }); notice != "" {
			w.f.reclaimed(notice)
		}
	}
	if w.f.HasJob() {
		w.worked(now)
		w.idle, w.owed = false, false
	}
	released := w.released.Swap(false)
	w.limitResultWait(now, released)
	w.owed = w.owed || released
	idle := now.Sub(w.lastJob())
	if !w.idle && cfg.IdleHook != "" && now.Sub(w.failed) >= hookAgain && (released || (w.owed || idle >= cfg.IdleAfter) && w.spare(ctx, now)) {
		w.idle = w.release(ctx, "no job has run on this machine for "+idle.Round(time.Second).String())
	}
	// A server reports no contact at all during an election, so the latest contact is remembered.
	if heard := w.contact(); heard.After(w.heard) {
		w.heard = heard
	}
	switch lost := now.Sub(w.heard); {
	case lost < cfg.DeadManAfter:
		w.dead = false
	case !w.dead && cfg.DeadManHook != "" && now.Sub(w.deadManFailed) >= hookAgain:
		w.dead = w.hook(ctx, "dead-man", cfg.DeadManHook, "no contact with the workshop for "+lost.Round(time.Second).String())
		if !w.dead {
			w.deadManFailed = w.now()
		}
	}
}

// pollNotice runs at most one check at a time and waits only briefly for it, so that a notice file
// on a stalled volume cannot block the idle and dead-man hooks.
func (w *watchdog) pollNotice(check func() string) string {
	if w.pendingNotice == nil {
		result := make(chan string, 1)
		w.pendingNotice = result
		go func() { result <- check() }()
	}
	select {
	case notice := <-w.pendingNotice:
		w.pendingNotice = nil
		return notice
	case <-time.After(noticeWithin):
		return ""
	}
}

// spare asks once a minute whether the workshop can do without this machine.
func (w *watchdog) spare(ctx context.Context, now time.Time) bool {
	if now.Sub(w.asked) < time.Minute {
		return false
	}
	w.asked = now
	return !w.needed(ctx)
}

// hookAgain is the pause after a hook that failed: the machine costs until it works.
const hookAgain = 5 * time.Minute

const releasing = "Running the shutdown command."

// release runs the idle hook while no job can begin here, unless one just has.
func (w *watchdog) release(ctx context.Context, why string) (worked bool) {
	defer machine{Fleet: w.f}.cordon(releasing)()
	if w.f.HasJob() {
		return false
	}
	if worked = w.hook(ctx, "idle", w.f.cfg.IdleHook, why); !worked {
		w.failed = w.now()
	}
	return worked
}

func (w *watchdog) worked(at time.Time) { w.mu.Lock(); w.busy = at; w.mu.Unlock() }

func (w *watchdog) lastJob() time.Time { w.mu.Lock(); defer w.mu.Unlock(); return w.busy }

func (w *watchdog) hook(ctx context.Context, event, command, why string) (worked bool) {
	w.f.log.Warn("running a hook command", "event", event, "why", why)
	if err := w.run(ctx, event, command); err != nil {
		w.f.log.Error("a hook command failed", "event", event, "err", err)
		return false
	}
	return true
}

func runHook(ctx context.Context, event, command string) error {
	return life.Hook(ctx, command, "COMFYUME_EVENT="+event)
}

// noticeWithin bounds one question to a cloud's metadata server.
const noticeWithin = 800 * time.Millisecond

// noticed reads a provider's word that the machine is about to go: a file that
// appears, or an address that answers 200 with anything but FALSE or NONE (AWS
// answers 404 until then, Google FALSE). "" means that there is none.
func noticed(ctx context.Context, where string) string {
	if !strings.HasPrefix(where, "http://") && !strings.HasPrefix(where, "https://") {
		if _, err := os.Stat(where); err == nil {
			return where + " exists"
		}
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, noticeWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, where, nil)
	if err != nil {
		return ""
	}
	req.Header.Set("Metadata-Flavor", "Google")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 1000))
	word := strings.ToUpper(strings.TrimSpace(string(raw)))
	if err != nil || resp.StatusCode != http.StatusOK || word == "" || word == "FALSE" || word == "NONE" {
		return ""
	}
	return "termination notice received"
}

// idleFor is for people, when nobody has given a hook: an idle machine costs.
func (w *watchdog) idleFor(m *meter) (out []reports.Wrong) {
	if m == nil || m.price.Hour == 0 || w.lastJob().IsZero() {
		return nil
	}
	if busy := w.lastJob(); w.now().Sub(busy) >= w.f.cfg.IdleAfter {
		out = append(out, reports.Wrong{Kind: reports.WrongIdle, Since: busy.UnixMilli()})
	}
	return out
}
