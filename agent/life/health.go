package life

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Check is one thing that health means: doing it, again and again.
type Check struct {
	Name     string
	Required bool          // the node is not ready without it; else it is degraded
	Grave    bool          // and it is red all the same
	Every    time.Duration // between two tries that went well
	Fresh    time.Duration // how long a good try counts
	Cure     string        // what to do when it fails; "" uses the advice of condition.ForHealthCheck
	// Looks: Do only reads what this process knows. Each report then says what is so when it is
	// made: else it would call a GPU silent that it lists as idle.
	Looks bool
	// When, if set, reports whether the check applies now. Otherwise it is left out of reports.
	When func() bool
	// Do does the thing. detail is shown either way; an error is a failure.
	Do func(ctx context.Context) (detail string, err error)
}

// Retry is the pause after a try that failed.
const Retry = 200 * time.Millisecond

// Checked is what /healthz says of one check.
type Checked struct {
	Name     string  `json:"name"`
	Required bool    `json:"-"` // the node is not ready without it
	OK       bool    `json:"ok"`
	Age      float64 `json:"age_s"` // since it last went well, -1 = never
	Detail   string  `json:"detail"`
	Cure     string  `json:"cure,omitempty"` // when it is not ok

	Waiting Waiting `json:"waiting,omitempty"` // set if the failure is a normal part of starting
}

// Waiting says what a check that has not passed yet is waiting for.
type Waiting string

// The values of Waiting.
const (
	WaitingForStartup Waiting = "startup"
	WaitingForSignIn  Waiting = "sign-in" // someone must open Tailscale's sign-in link
)

// Report is the body of /healthz for those who look after the node; others read
// the first two lines of it. Ready means: this node can take work now.
type Report struct {
	Ready bool      `json:"ready"`
	Since time.Time `json:"since"` // of Ready, or of its being so no more

	Degraded []string  `json:"degraded"`
	Checks   []Checked `json:"checks"`
	Version  string    `json:"version"`
}

// Health runs the checks, each in its own rhythm, so that one that hangs
// turns stale and delays no other.
type Health struct {
	version string
	checks  []Check
	now     func() time.Time

	mu    sync.Mutex
	last  []tried
	ready bool // as it was seen last, and since when
	since time.Time
}

// tried is the newest result of a check.
type tried struct {
	good   time.Time // zero = never
	ended  time.Time // of the last try, well or not; at first: when health was made
	failed bool
	detail string
	cure   string // what to do now, when it failed

	waiting Waiting
}

// advised is a failure that knows better what to do than its check does in general.
type advised struct {
	error
	cure string
}

func (a *advised) Unwrap() error { return a.error }

// Advise is err, with what to do now in place of what its check says in general.
func Advise(err error, cure string) error { return &advised{err, cure} }

// NewHealth has tried nothing yet: every check counts as failed until Run or Try.
func NewHealth(version string, now func() time.Time, checks ...Check) *Health {
	h := &Health{version: version, checks: slices.Clone(checks), now: now, last: make([]tried, len(checks)), since: now()}
	for i := range h.last {
		c, kind := &h.checks[i], condition.ForHealthCheck(checks[i].Name)
		c.Cure, c.Grave = cmp.Or(c.Cure, kind.New(condition.Args{}).Cure), c.Grave || kind.Level == status.Fail
		h.last[i] = tried{failed: true, detail: "not checked yet", ended: now(), cure: c.Cure, waiting: WaitingForStartup}
	}
	return h
}

// Run tries until ctx ends.
func (h *Health) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	for i := range h.checks {
		wg.Go(func() { h.repeat(ctx, i) })
	}
	wg.Wait()
	return nil
}

func (h *Health) repeat(ctx context.Context, i int) {
	c := h.checks[i]
	for {
		pause := c.Every
		if !h.Try(ctx, i) {
			pause = min(Retry, c.Every)
		}
		h.Report() // notices when the node became ready, or ceased to be
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// Try does the check with the number i once, within the time for which its result counts, and
// tells whether it was good.
func (h *Health) Try(ctx context.Context, i int) bool {
	c := h.checks[i]
	ctx, cancel := context.WithTimeout(ctx, c.Fresh)
	defer cancel()
	detail, err := c.Do(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	t := &h.last[i]
	t.failed, t.detail, t.ended, t.cure = err != nil, detail, h.now(), c.Cure
	t.waiting = ""
	if errors.Is(err, ErrOpening) {
		t.waiting = WaitingForStartup
	}
	if better := (*advised)(nil); errors.As(err, &better) {
		t.cure = better.cure
	}
	if err == nil {
		t.good = h.now()
		return true
	}
	if t.detail == "" {
		t.detail = Sentence(err)
	}
	return false
}

// look does anew the checks that only look.
func (h *Health) look() {
	for i, c := range h.checks {
		if c.Looks {
			h.Try(context.Background(), i)
		}
	}
}

// current returns the result of check i. A pass that has expired is a failure with its own reason and
// advice, because those of the check describe something else. The caller holds mu.
func (h *Health) current(i int) tried {
	t, c := h.last[i], h.checks[i]
	if !t.failed && !c.Looks && h.now().Sub(t.good) > c.Fresh {
		t.failed = true
		t.detail = fmt.Sprintf("this check has not finished for more than %.0f seconds", c.Fresh.Seconds())
		t.cure = cure.Overdue.Say()
	}
	return t
}

// Report is the state now; it never waits.
func (h *Health) Report() Report {
	h.look()
	h.mu.Lock()
	defer h.mu.Unlock()
	r := Report{Ready: true, Degraded: []string{}, Version: h.version}
	for i, c := range h.checks {
		if c.When != nil && !c.When() {
			continue
		}
		t := h.current(i)
		out := Checked{Name: c.Name, Required: c.Required, OK: !t.failed, Age: -1, Detail: t.detail, Waiting: t.waiting}
		if !t.good.IsZero() {
			out.Age = float64(h.now().Sub(t.good).Milliseconds()) / 1000
		}
		switch {
		case out.OK:
		case c.Required:
			r.Ready = false
		default:
			r.Degraded = append(r.Degraded, c.Name)
		}
		if !out.OK {
			out.Cure = t.cure
		}
		r.Checks = append(r.Checks, out)
	}
	if r.Ready != h.ready {
		h.ready, h.since = r.Ready, h.now()
	}
	r.Since = h.since.UTC().Truncate(time.Second)
	return r
}

// slack is how much later than its due a check may come back on a busy machine.
const slack = 30 * time.Second

// Stuck is an error if a required check does not come back any more, well or
// not: each gives up by itself in time, unless something that this node cannot
// do without is locked for good. Others do not count: what they look at may be a
// folder of another machine that is gone.
func (h *Health) Stuck() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, c := range h.checks {
		since := h.now().Sub(h.last[i].ended)
		if c.Required && since > c.Every+c.Fresh+slack {
			return fmt.Errorf("the %s check has been stuck for %s", c.Name, since.Round(time.Second))
		}
	}
	return nil
}

// Answer is /healthz: 200 when ready, else 503. Whoever may not look into the node
// reads whether it is ready, and since when.
func (h *Health) Answer(all bool) (status int, body []byte) {
	return h.Report().Answer(all)
}

// Answer is the status and the body of /healthz, as Health.Answer has it.
func (r Report) Answer(all bool) (status int, body []byte) {
	status = http.StatusOK
	if !r.Ready {
		status = http.StatusServiceUnavailable
	}
	var said any = r
	if !all {
		said = struct {
			Ready bool      `json:"ready"`
			Since time.Time `json:"since"`
		}{r.Ready, r.Since}
	}
	body, err := json.Marshal(said)
	if err != nil {
		return http.StatusInternalServerError, []byte(`{"ready":false}`)
	}
	return status, append(body, '\n')
}

// Sentence is an error for people: ours as it stands, another's in its own words.
func Sentence(err error) string {
	if cluster.CodeOf(err) == cluster.Internal {
		return err.Error()
	}
	return cluster.MessageOf(err)
}

// Problems lists the checks that fail, for the dashboard. Short is the check's name, unless it is overdue.
func (h *Health) Problems() []status.Problem {
	h.look()
	var out []status.Problem
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, c := range h.checks {
		t := h.current(i)
		if !t.failed || c.When != nil && !c.When() {
			continue
		}
		p := status.Problem{Level: status.Warn, What: c.Name + ": " + t.detail, Short: c.Name, Cure: t.cure}
		if !h.last[i].failed { // The check's usual summary would name a fault that it hasn't found.
			p.Short, p.Cause = c.Name+" check is overdue", c.Name
		}
		if c.Required || c.Grave {
			p.Level = status.Fail
		}
		if !t.good.IsZero() {
			p.Since = t.good.UnixMilli()
		}
		out = append(out, p)
	}
	return out
}

// TailnetCheck names the check of the connection to the tailnet.
const TailnetCheck = "tailnet"

// ErrOpening is the answer of a node that has not all its parts yet.
var ErrOpening = cluster.Errorf(cluster.Unavailable, "this machine is still starting; try again in a moment")

// Opening is what health says before there are checks.
func Opening(since time.Time) Report {
	return Report{Since: since.UTC().Truncate(time.Second), Degraded: []string{}, Checks: []Checked{{Name: "opening", Age: -1, Detail: "this machine is still starting", Waiting: WaitingForStartup}}}
}
