package live

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/replies"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// tables are this node's copy of the rows that pages hear of. Each function lets its
// argument read; it must not keep the table nor block.
type tables interface {
	Jobs(func(*jobs.Table))
	People(func(*people.Table))
}

// Watcher tells what moved in them; state.Watcher is one.
type Watcher interface {
	Next(ctx context.Context) (cluster.Change, error)
	Close()
}

// Config of a hub. All functions are called often and must not block, and none may
// call the hub.
type Config struct {
	Tables    tables
	Watch     func() Watcher
	Subscribe func(func(jobs.Event)) (cancel func())
	Tell      func(jobs.Event) // to the other gateways. Nil: there is none
	Jobs      *jobview.Reader
	Flags     map[string]any // what this server can do
	// Holds reports whether a sign-in still counts; Dismissed is called when some may not
	// any more, for what else is open of theirs.
	Holds     func(signin.Identity) bool
	Dismissed func()
	HeldUp    func(cluster.User) string // what keeps every job of a user from beginning, in words for them; "" = nothing
	Ended     func(*jobs.Job) bool      // hears of each end before pages do; true: the answer to who queued it tells it
	Class     func(cluster.User) []byte // what the class is to a user now, as JSON. Nil: nothing
	Catalogue func()                    // is called when workers have described themselves anew
	Logger    *slog.Logger
	Now       func() time.Time

	// Replies lists the jobs that are being submitted. Nil: the hub has its own.
	Replies *replies.Tracker
	// BriefClass is Class without the version of other people's shares, for pages that ask for that. Nil: Class.
	BriefClass func(cluster.User) []byte
	// Work is compared after each change, for pages that ask for that. It may be nil.
	Work Work
	// Fallback supplies the address in heartbeats. It may be nil.
	Fallback Fallback
	// SharesVersion returns the version of all the shares that a user may see. Nil: it is not sent.
	SharesVersion func(cluster.User) string
}

// Hub knows every open socket and what each running job last said, so that a
// page that comes late sees what the others see. A client id is only ever
// looked up within its user: pages choose it themselves, and it survives in a
// browser tab from one user to the next.
type Hub struct {
	cfg   Config
	log   *slog.Logger
	watch Watcher
	leave func() // of who subscribed

	serving sync.WaitGroup // one for each open socket

	mu     sync.Mutex
	closed bool
	users  map[cluster.User]*audience
}

// maxSockets is how many sockets one user may have open.
const maxSockets = 1000

// New makes a hub. Its pages hear nothing before begin.
func New(cfg Config) *Hub {
	cfg.Replies = cmp.Or(cfg.Replies, &replies.Tracker{})
	return &Hub{cfg: cfg, log: cfg.Logger, users: map[cluster.User]*audience{}}
}

// Begin learns what the table says now; nothing is missed from here on. run must follow.
func (h *Hub) Begin() {
	h.watch = h.cfg.Watch()
	h.leave = h.cfg.Subscribe(h.event)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, j := range h.unfinished() {
		h.audience(j.ID.User).open[j.ID.Prompt] = standingOf(&j)
	}
}

// Run relays what moves until ctx ends.
func (h *Hub) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var looking sync.WaitGroup
	looking.Go(func() { h.look(ctx) })
	defer func() { cancel(); h.leave(); h.watch.Close(); looking.Wait() }()
	for {
		ch, err := h.watch.Next(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("could not watch for job changes: %w", err)
		}
		all := ch.Tables["all"] > 0
		if all || ch.Tables["models"] > 0 {
			h.cfg.Catalogue()
		}
		if all || ch.Tables["people"] > 0 || ch.Tables["classroom"] > 0 { // which says who may look
			h.dismiss()
		}
		if all || ch.Tables["state"] > 0 {
			h.retell()
		}
		if class := all || ch.Tables["state"]+ch.Tables["sharing"]+ch.Tables["classroom"]+ch.Tables["lost"] > 0; class || len(ch.Users) > 0 || ch.Tables["people"] > 0 {
			h.broadcastClass(class, ch.Users)
		}
		h.broadcastChanges(ch)
		moved := ch.Jobs
		if all {
			moved = h.everything()
		}
		byUser := map[cluster.User][]jobs.ID{}
		for id := range moved {
			byUser[id.User] = append(byUser[id.User], id)
		}
		for u, ids := range byUser {
			h.changed(ctx, u, ids)
		}
	}
}

// unfinished are the jobs that have not ended.
func (h *Hub) unfinished() (out []jobs.Job) {
	var all []people.Person
	h.cfg.Tables.People(func(t *people.Table) { all = t.People() })
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		for i := range all {
			out = append(out, t.Open(all[i].Name)...)
		}
	})
	return out
}

// everything is each job that has not ended, by the table or as the pages know.
func (h *Hub) everything() map[jobs.ID]bool {
	out := map[jobs.ID]bool{}
	for _, j := range h.unfinished() {
		out[j.ID] = true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for u, a := range h.users {
		for prompt := range a.open {
			out[jobs.ID{User: u, Prompt: prompt}] = true
		}
	}
	return out
}

// dismiss closes what is open for those whose sign-in counts no more: who was
// blocked, has another password, or has signed out; or whose token has ended.
func (h *Hub) dismiss() {
	h.cfg.Dismissed()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range h.users {
		for s := range a.socks {
			if !h.cfg.Holds(s.id) {
				s.bye(websocket.ClosePolicyViolation, "sign in again")
			}
		}
	}
}

// lookEvery is how often it is looked for what makes no change of the table.
const lookEvery = 5 * time.Second

// look ends sockets whose sign-in has run out, and forgets jobs of which nothing is
// known any more.
func (h *Hub) look(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		h.dismiss()
		h.retell() // GPUs come and go
		h.sweep()
	}
}

func (h *Hub) sweep() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for u, a := range h.users {
		h.cfg.Tables.Jobs(func(t *jobs.Table) {
			for prompt := range a.live {
				if j, ok := t.Job(jobs.ID{User: u, Prompt: prompt}); !ok || j.State.Ended() && a.told.has(prompt) {
					a.removeJob(prompt)
				}
			}
		})
	}
}

// crowded reports whether a user has as many sockets as there may be.
func (h *Hub) crowded(u cluster.User) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.users[u]
	return a != nil && len(a.socks) >= maxSockets
}

// join adds a socket and tells it where things stand: first of all status with
// its id, because a page without it queues for nobody.
func (h *Hub) join(s *sock) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.audience(s.user)
	if h.closed || len(a.socks) >= maxSockets {
		return false
	}
	h.serving.Add(1)
	a.socks[s] = true
	// Counted under the lock: a 0 that a submit has overtaken makes a page that
	// queues by itself queue again.
	s.send(events.Status(h.remaining(s.user), s.client))
	h.missed(a, s)
	for _, l := range h.running(a, s.user) {
		if l.job.ClientID == s.client {
			h.recount(s, l)
		}
	}
	return true
}

// greet takes a page's feature flags. Only the stock page has any: it may be a
// second device of somebody who went on elsewhere, and follows what other pages
// of theirs have queued before it came. Programs keep to their own jobs.
func (h *Hub) greet(s *sock, metadata bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.metadata, s.came = metadata, h.cfg.Now().UnixMilli()
	s.send(events.FeatureFlags(h.cfg.Flags))
	h.audience(s.user).remind(s)
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(s.user) {
			s.upTo = max(s.upTo, j.Number)
		}
	})
	for _, l := range h.running(h.audience(s.user), s.user) {
		switch {
		case l.job.ClientID == s.client && metadata: // the preview, with its node
			for _, said := range l.All() {
				if said.Type == events.TypePreview {
					h.give(s, &l.job, said, nil)
				}
			}
		case l.job.ClientID != s.client && s.hears(&l.job):
			h.recount(s, l)
		}
	}
}

// hears reports whether a socket hears of a job: its own page does, one that came after a
// page of the same user had queued it, one that asked for all, and who looks at all that
// their pages hear.
func (s *sock) hears(j *jobs.Job) bool {
	before := j.Number <= s.upTo || j.Created < s.came || s.looks()
	return s.all || j.ClientID == s.client || before && j.ClientID != "" && j.WorkflowID != ""
}

// running is what a user's jobs that execute have said, in the order of the
// queue. A job whose end is about to be told is one of them.
func (h *Hub) running(a *audience, u cluster.User) (out []*live) {
	h.cfg.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(u) {
			if jobview.Executing(&j) && j.Started != 0 {
				out = append(out, &live{job: j})
			}
		}
		for prompt := range a.live {
			if j, ok := t.Job(jobs.ID{User: u, Prompt: prompt}); ok && j.State.Ended() {
				out = append(out, &live{job: j})
			}
		}
	})
	for _, l := range out {
		if known := a.live[l.job.ID.Prompt]; known != nil {
			l.Recap, l.progress = known.Recap, known.progress
		}
	}
	slices.SortFunc(out, func(x, y *live) int { return cmp.Compare(x.job.Seq, y.job.Seq) })
	return out
}

// recount tells a page of a running job.
func (h *Hub) recount(s *sock, l *live) {
	h.markStarted(s, l.job.ID.Prompt)
	if !l.Started() {
		s.send(withWorkflowID(events.ExecutionStart(l.job.ID.Prompt, l.job.Started), &l.job))
	}
	for _, said := range l.All() {
		h.give(s, &l.job, said, nil)
	}
	s.sendProgress(l)
}

func (h *Hub) part(s *sock) {
	defer h.serving.Done()
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.audience(s.user).socks, s)
}

// CloseAll says goodbye to every page and waits until all sockets are done.
func (h *Hub) CloseAll() {
	h.mu.Lock()
	h.closed = true
	for _, a := range h.users {
		for s := range a.socks {
			s.bye(websocket.CloseGoingAway, "the workshop server is restarting")
		}
	}
	h.mu.Unlock()
	h.serving.Wait()
}

// Pages counts the open pages of each user. Who looks at theirs is not them.
func (h *Hub) Pages() map[cluster.User]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := map[cluster.User]int{}
	for u, a := range h.users {
		for s := range a.socks {
			if !s.looks() {
				out[u]++
			}
		}
	}
	return out
}

// remaining is how many of a user's jobs have not ended.
func (h *Hub) remaining(u cluster.User) (n int) {
	h.cfg.Tables.Jobs(func(t *jobs.Table) { n = t.Remaining(u) })
	return n
}

func (h *Hub) audience(u cluster.User) *audience {
	a := h.users[u]
	if a == nil {
		a = &audience{
			socks: map[*sock]bool{}, live: map[string]*live{}, open: map[string]standing{}, late: map[string][]parcel{},
			waits: map[string]note{}, held: map[string]*heldJob{},
		}
		h.users[u] = a
	}
	return a
}
