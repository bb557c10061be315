// Package dispatch tells each GPU machine which models to fetch, and from where. It runs at the leader
// and knows only what machines have reported since. It promises that one machine at a time fetches a file
// from outside, and only if nobody inside can give it. It refuses to touch a file or the log.
//
//	dispatch.go  reports and orders         view.go  the catalogue as people see it
//	tidy.go      what follows for the table
//	removal.go   which file a delete means  conflict.go  two files of one name
//	confirm.go   checking that a requested file is still on disk
//	problems.go  each model's conditions    access.go    tokens and licences
//	summary.go   a model's row on the dashboard
//	volume.go    the shared volume          bucket.go    the model bucket
package dispatch

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/library"
)

const (
	atOnce    = 2 // fetches of one machine: the first model should be there early, not all of them late
	goneAfter = library.OrdersHold + 10*time.Second
	// gather is how long a new leader listens before it gives a link out: somebody may be fetching it.
	gather = 3 * library.Beat
	// hashWithin is how long a copy without a digest is waited for, at a machine that reports nothing new.
	hashWithin = 30 * time.Minute
)

// World is what a decision depends on, beside the reports.
type World struct {
	*catalogue.Table
	Names   map[cluster.NodeID]string
	Drained map[cluster.NodeID]bool // they fetch nothing, and nothing is taken from them that has another source
	Offline map[cluster.NodeID]bool
	Keepers []cluster.NodeID // have the workshop's files, and behind them its backups
	Awaited map[string]bool  // models of jobs that wait, as jobs name them

	TimeZone cluster.TimeZone           // of times in messages
	HasToken func(hub.Link) bool        // whether this server has a token for a link; nil means that it has none
	Site     func(link string) hub.Site // may be nil

	Templates []status.Template // if known, they decide how serious a model's problem is

	VolumeID  string // of the shared volume in the renting settings, if any
	Rented    map[cluster.NodeID]bool
	Bucket    Bucket
	OldFormat bool // the data format is below catalogue.VolumeLevel
}

// NeedsToken reports whether a model's only source is gated, and the server's token has not opened it.
func (w World) NeedsToken(row catalogue.Model, holdings []catalogue.Holding) bool {
	return row.NeedsToken(holdings) && (row.Size == 0 || !w.hasToken(row))
}

func (w World) hasToken(row catalogue.Model) bool {
	return w.HasToken != nil && w.HasToken(hub.LinkOf(row))
}

// Dispatcher is safe for concurrent use. The zero value knows no machine.
type Dispatcher struct {
	mu       sync.Mutex
	since    time.Time // of the first report
	recorded time.Time // when the volume last went into the table
	machines map[cluster.NodeID]*machine
}

type machine struct {
	catalogue.Holding
	fetches map[catalogue.ID]library.Progress
	ordered map[catalogue.ID]cluster.NodeID // from where
	paused  bool                            // see library.Report
	heard   time.Time
	changed time.Time // its holding
	noted   time.Time // its holding last went into the table

	readsBucket   bool                              // see library.Report
	failed        []catalogue.Copy                  // as reported; the holding adds tooLarge
	bucketResults map[catalogue.ID]library.Progress // see noteBucketFailure
	tooLarge      []catalogue.ID

	removing    map[catalogue.ID]catalogue.Copy // see Removing
	unconfirmed map[catalogue.ID]bool           // see Confirm
	rescan      int64                           // see library.Orders
	asked       time.Time                       // when rescan last changed
}

// Reset forgets all machines: another node leads.
func (d *Dispatcher) Reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.since, d.machines = time.Time{}, nil
}

// here are the machines that report, in one order. The lock is held.
func (d *Dispatcher) here() []*machine {
	maps.DeleteFunc(d.machines, func(_ cluster.NodeID, m *machine) bool { return time.Since(m.heard) > goneAfter })
	return slices.SortedFunc(maps.Values(d.machines), func(a, b *machine) int { return cmp.Compare(a.Node, b.Node) })
}

// Hear takes a machine's report, which is believed of that machine alone, and answers it.
func (d *Dispatcher) Hear(w World, node cluster.NodeID, r library.Report) (library.Orders, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.machines == nil {
		d.since, d.machines = time.Now(), map[cluster.NodeID]*machine{}
	}
	m := d.machines[node]
	if r.Holding != nil {
		if err := r.Holding.Check(); err != nil {
			return library.Orders{}, err
		}
		m = cmp.Or(m, &machine{removing: map[catalogue.ID]catalogue.Copy{}, unconfirmed: map[catalogue.ID]bool{}, bucketResults: map[catalogue.ID]library.Progress{}})
		if !slices.Equal(m.Copies, r.Holding.Copies) {
			m.changed = time.Now()
		}
		m.Holding, m.failed, d.machines[node] = *r.Holding, r.Holding.Failed, m
	}
	if m == nil {
		return library.Orders{Again: true}, nil
	}
	m.Node, m.heard, m.fetches = node, time.Now(), map[catalogue.ID]library.Progress{}
	m.paused, m.readsBucket = r.Paused, r.ReadsBucket
	m.Volume = catalogue.Volume{Capacity: max(r.Volume.Capacity, 0), Spare: max(r.Volume.Spare, -catalogue.MaxSize)}
	m.noteScan(r)
	for _, p := range r.Fetches {
		p.Size = min(max(p.Size, 0), catalogue.MaxSize)
		p.Have, p.Speed = min(max(p.Have, 0), p.Size), min(max(p.Speed, 0), catalogue.MaxSize)
		m.fetches[p.ID] = p
	}
	m.noteBucketSuccesses(w)
	lacking := w.lacks(m)
	for i, row := range lacking {
		m.noteBucketFailure(w, row)
		lacking[i] = d.withBucket(w, row)
	}
	m.checkSpace(lacking)
	o := library.Orders{Rate: w.Terms().Rate, Fetch: d.fetches(w, m, lacking), Rescan: m.rescan}
	d.orderChecks(w, m, lacking, &o)
	for _, c := range m.Copies {
		row := w.Model(c.ID)
		shared := c.SHA256 != "" && slices.ContainsFunc(o.Fetch, func(f library.Fetch) bool { return f.SHA256 == c.SHA256 }) // it is copied first
		if m.removal(w, row, c) == removeNow || w.mountsVolume(m) && w.isRemovedFromVolume(row, c) || c.Owner != "" && row.Version == 0 && !shared {
			o.Remove = append(o.Remove, c.ID)
		}
		if row.Judge(c) != c.Trouble {
			o.Wrong = append(o.Wrong, c)
		}
	}
	return o, nil
}

// OrderedFromLink reports whether a machine's current orders are to download a model from its link.
func (d *Dispatcher) OrderedFromLink(node cluster.NodeID, id catalogue.ID) bool {
	return d.OrderedFrom(node, id) == library.Outside
}

// OrderedFrom returns the source from which a machine is now to download a model, or "".
func (d *Dispatcher) OrderedFrom(node cluster.NodeID, id catalogue.ID) cluster.NodeID {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m := d.machines[node]; m != nil && time.Since(m.heard) <= goneAfter {
		return m.ordered[id]
	}
	return ""
}

func unread(row catalogue.Model, c catalogue.Copy) bool {
	return c.SHA256 == "" && c.Trouble == "" || c.SHA256 != "" && row.Verify != 0 && c.Verified != row.Verify
}

// lacks are the wanted models of which a machine has no good copy, the most urgent first.
func (w World) lacks(m *machine) (out []catalogue.Model) {
	for _, row := range w.Models() {
		if c, has := m.Copy(row.ID); row.Wanted != 0 && (!has || row.Judge(c).NeedsDownload()) && !row.AwaitsConsent(c) {
			out = append(out, row)
		}
	}
	rank := func(m catalogue.Model) int {
		switch {
		case m.Wanted < 0:
			return 0
		case w.awaits(m):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(out, func(a, b catalogue.Model) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Wanted, b.Wanted))
	})
	return out
}

func (d *Dispatcher) fetches(w World, m *machine, lacking []catalogue.Model) (out []library.Fetch) {
	ordered, theirs := map[catalogue.ID]cluster.NodeID{}, false
	for _, row := range lacking {
		f := library.Fetch{ID: row.ID, Try: row.Wanted, Replace: row.Replace}
		if len(ordered) < atOnce && !w.Drained[m.Node] && !m.paused && !slices.Contains(m.tooLarge, row.ID) {
			f.From = d.source(w, m, row)
		}
		if f.From == library.Outside && row.Owner != "" { // a participant's link may send a byte a minute
			if theirs {
				f.From = ""
			}
			theirs = true
		}
		if f.From != "" {
			f.Size, f.SHA256, f.Verify, ordered[row.ID] = row.Size, row.SHA256, row.Verify, f.From
		}
		switch f.From {
		case library.Outside:
			f.Link = hub.LinkOf(row)
		case library.Bucket:
			f.Size, f.Link = row.Bucket.Size, hub.Link{URL: w.Bucket.Endpoint, Near: true}
		}
		out = append(out, f)
	}
	m.ordered = ordered
	return out
}

// source is from where a machine gets a model now, "" if it has to wait.
func (d *Dispatcher) source(w World, m *machine, row catalogue.Model) cluster.NodeID {
	mine := m.fetches[row.ID]
	if mine.From == "" && slices.ContainsFunc(m.Copies, func(c catalogue.Copy) bool { return mayBeOriginal(row, c) }) {
		return ""
	}
	inside := d.holders(w, m, row)
	useBucket := m.readsBucket && row.UsesBucket() && w.Bucket.Files != nil
	if useBucket { // after its own disk, but before other machines, which may be far away
		inside = slices.Insert(inside, slices.Index(inside, m.Node)+1, library.Bucket)
	}
	if row.Kept {
		inside = append(inside, w.Keepers...)
	}
	taken := false // somebody else brings it in
	for _, o := range d.here() {
		if o == m || w.Drained[o.Node] || o.paused {
			continue
		}
		if c, has := o.Copy(row.ID); has && row.Judge(c) == "" && (c.SHA256 == "" || row.SHA256 == "") && time.Since(o.changed) < hashWithin {
			taken = true // or has it, and its digest will be known soon
		}
		if p := o.fetches[row.ID]; o.ordered[row.ID] == library.Outside || p.From == library.Outside && time.Since(d.since) < gather {
			if taken = true; p.Have > 0 && row.SHA256 != "" && row.Size > 0 && row.Owner == "" {
				inside = append(inside, o.Node)
			}
		}
	}
	all := inside
	taken = taken && m.ordered[row.ID] != library.Outside
	linkWaits := time.Since(d.since) < gather || w.Bucket.isLoading() || useBucket && row.Licence.Gated && row.Size == 0
	if !taken && row.Link != "" && (mine.From == library.Outside || !linkWaits) {
		all = append(all, library.Outside)
	}
	if mine.Try == row.Wanted {
		all = slices.DeleteFunc(all, func(n cluster.NodeID) bool { return slices.Contains(mine.Refuses, n) })
	}
	if slices.Contains(all, mine.From) {
		return mine.From // what works is not broken off
	}
	return cmp.Or(all...)
}

// holders have the very bytes, under whatever name; first is the machine that asks. The lock is held.
func (d *Dispatcher) holders(w World, asks *machine, row catalogue.Model) (out []cluster.NodeID) {
	same := func(c catalogue.Copy) bool {
		// A participant's link can name any digest, also that of another's own model.
		return c.SHA256 == row.SHA256 && c.Size == row.Size && c.Trouble == "" && (c.Owner == "" || c.Owner == row.AskedBy)
	}
	for _, o := range d.here() {
		switch {
		case row.SHA256 == "" || o.paused || !slices.ContainsFunc(o.Copies, same) || w.Drained[o.Node] && (row.Link != "" || row.Kept):
		case o == asks:
			out = slices.Insert(out, 0, o.Node)
		default:
			out = append(out, o.Node)
		}
	}
	return out
}
