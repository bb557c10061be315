package reports

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
)

// The states of a node that gossip does not tell.
const (
	StateAlive  = "alive"
	StateDead   = "dead"
	StateLeft   = "left"
	StateSilent = "silent" // no report came since this node started
)

// hearWithin is how old the last report may be of a machine that is there.
const hearWithin = 2500 * time.Millisecond

// State is what is known of a machine that only runs jobs, and since when.
func (r *All) State(id cluster.NodeID, now time.Time) (string, time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h, known := r.All[id]
	switch {
	case !known:
		return StateSilent, time.Time{}
	case !h.Ended.IsZero():
		return StateLeft, h.Ended
	case now.Sub(h.At) <= hearWithin:
		return StateAlive, time.Time{}
	}
	for _, other := range r.All { // the way from there to here may be cut, and no other
		if other.who.Believed(peer.OfOthers) && now.Sub(other.At) <= hearWithin && slices.Contains(other.Hears, id) {
			return StateAlive, time.Time{}
		}
	}
	return StateDead, h.At
}

// Hears are the machines that only run jobs and that reported here a moment ago.
func (r *All) Hears(now time.Time) (out []cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, h := range r.All {
		if !h.who.Believed(peer.OfOthers) && h.Ended.IsZero() && now.Sub(h.At) <= hearWithin {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// VerbStops says that the asker stops, on purpose.
const VerbStops peer.Verb = "stops"

// ServeStops takes the goodbyes of machines that only run jobs.
func (r *All) ServeStops(s *peer.Server) {
	peer.Handle(s, VerbStops, peer.Workers, func(_ context.Context, who peer.Who, _ struct{}) (struct{}, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if h, ok := r.All[who.Node]; ok && !who.Believed(peer.OfOthers) {
			h.Ended = time.Now()
			r.All[who.Node] = h
		}
		return struct{}{}, nil
	})
}

// maxReport bounds what is read of another node's report, in bytes.
const maxReport = 1 << 20

// All keeps the newest report of every node.
type All struct {
	mu  sync.Mutex
	All map[cluster.NodeID]Heard

	ClockTrusted atomic.Bool // once set, a Heard.Skew is blamed on the other machine
}

// Heard is a report, and from whom and when it came.
type Heard struct {
	Report
	who   peer.Who
	At    time.Time
	Seen  int64     // At, in milliseconds of cluster.Now
	Ended time.Time // when it said that it stops; zero = it has not

	Skew time.Duration // how far cluster.Now was ahead of the report's Clock; 0 if it had none
}

// forgetReports is how long the last report of a silent node is shown.
const (
	forgetReports = 24 * time.Hour
	maxReports    = 500
)

// New has heard of nobody.
func New() *All { return &All{All: map[cluster.NodeID]Heard{}} }

// Take keeps another node's report. What it says of who it is counts for nothing: the
// network knows that, and its workers are called by its name.
func (r *All) Take(who peer.Who, raw []byte) {
	var in Report
	now := time.Now()
	if who.Believed(peer.OfOthers) {
		if len(raw) > maxReport || json.Unmarshal(raw, &in) != nil {
			return
		}
		in.Workers = slices.DeleteFunc(in.Workers, func(w status.Worker) bool { return !who.Holds(w.ID) })
	} else {
		var ok bool
		if in, ok = readOfWorker(who, raw, now); !ok {
			return
		}
	}
	in.Member.ID, in.Member.Name = who.Node, who.Name
	r.Put(who, in, now)
}

// Put keeps a report as it is.
func (r *All) Put(who peer.Who, in Report, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, h := range r.All {
		if now.Sub(h.At) > forgetReports {
			delete(r.All, id)
		}
	}
	if _, known := r.All[in.Member.ID]; known || len(r.All) < maxReports {
		h := Heard{Report: in, who: who, At: now, Seen: now.Add(-cluster.ClockJump()).UnixMilli()}
		if in.Clock > 0 {
			h.Skew = time.UnixMilli(h.Seen).Sub(time.UnixMilli(in.Clock))
		}
		r.All[in.Member.ID] = h
	}
}

// Forget drops a node that left.
func (r *All) Forget(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.All, id)
}

// List returns every report, by name.
func (r *All) List() []Heard {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]Heard, 0, len(r.All))
	for _, h := range r.All {
		out = append(out, h)
	}
	slices.SortFunc(out, func(a, b Heard) int {
		return cmp.Or(cmp.Compare(a.Member.Name, b.Member.Name), cmp.Compare(a.Member.ID, b.Member.ID))
	})
	return out
}

// AtRisk counts the files that are on one machine only, of those machines that keep
// files and answer.
func AtRisk(all []Heard, now time.Time) (files, keepers int) {
	lost := map[string]int{}
	here, more := 0, 0
	for _, h := range all {
		if h.Space == nil || !h.Space.Keeper || now.Sub(h.At) > Fresh {
			continue
		}
		keepers++
		here = h.Space.Here
		for _, ref := range h.Lost {
			lost[ref]++
		}
		more += max(0, h.Missing-len(h.Lost))
	}
	if keepers == 1 {
		return here, 1
	}
	for _, n := range lost {
		if n == keepers-1 {
			files++
		}
	}
	if keepers == 2 {
		files += more // whose names were too many to tell
	}
	return files, keepers
}

// TemplatesSaid is what gateways say of the templates, and what single workers lack for
// them. They see the same catalogue, so the first that reports speaks for all.
func TemplatesSaid(all []Heard, now time.Time) ([]status.Template, []Lack) {
	for _, h := range standbysLast(all) {
		if len(h.Templates) > 0 && now.Sub(h.At) <= Fresh {
			return h.Templates, h.Lacks
		}
	}
	return nil, nil
}

// standbysLast reorders reports, because a standby may still be catching up. One that has taken over
// goes first instead, because then a returning server is the one catching up.
func standbysLast(all []Heard) []*Heard {
	var leading, others, standbys []*Heard
	for i := range all {
		switch h := &all[i]; {
		case h.Standby == nil:
			others = append(others, h)
		case !h.StandingBy():
			leading = append(leading, h)
		default:
			standbys = append(standbys, h)
		}
	}
	return slices.Concat(leading, others, standbys)
}

// DescribedSaid is what the first gateway says that reports.
func DescribedSaid(all []Heard, now time.Time) Described {
	for _, h := range standbysLast(all) {
		if h.Described != nil && now.Sub(h.At) <= Fresh {
			return *h.Described
		}
	}
	return Described{}
}

// Fresh is how old a node's report may be to count as what is so now.
const Fresh = 10 * time.Second
