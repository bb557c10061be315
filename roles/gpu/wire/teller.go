package wire

import (
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// Teller tells a user's pages what comes of one job, under the user's own names. All but
// Standing is for one goroutine.
type Teller struct {
	*Pacer
	Index   uint64            // of the last commit that events rely on
	First   []<-chan struct{} // of earlier jobs of the same user: closed when nothing more is to come of one
	head    jobs.Event        // whose job it is
	publish func(jobs.Event)
	untold  []jobs.Event // waits for the first

	progress *jobs.Progress // sent along with every event; replaced, never modified

	mu    sync.Mutex
	last  jobs.Event
	recap events.Recap
}

// NewTeller hands events on to publish; head has what all of them begin with.
func NewTeller(head jobs.Event, publish func(jobs.Event)) *Teller {
	t := &Teller{head: head, publish: publish}
	t.Pacer = NewPacer(t.say)
	return t
}

// SetProgress sets the whole-job progress that events carry from now on.
func (t *Teller) SetProgress(p jobs.Progress) { t.progress = &p }

// Message sends a message on, after all that came before it.
func (t *Teller) Message(m events.Message) {
	t.Release()
	t.say(t.text(m))
}

// Thin sends a message on unless a newer one comes soon.
func (t *Teller) Thin(l Lane, m events.Message) {
	e := t.text(m)
	e.Droppable = true
	t.Offer(l, e)
}

// Frame sends a binary frame on; one that is droppable only unless a newer comes soon.
func (t *Teller) Frame(f events.Frame, droppable bool) {
	e := t.event("preview")
	e.Binary, e.Droppable = f.Raw, droppable
	if position, _, ok := f.AnimationFrame(); ok && droppable {
		t.offerAnimationFrame(string(position), e)
		return
	}
	if droppable {
		t.Offer(PreviewLane, e)
		return
	}
	t.Release()
	t.say(e)
}

func (t *Teller) text(m events.Message) jobs.Event {
	e := t.event(m.Type)
	e.Text = m.Encode()
	return e
}

func (t *Teller) event(typ string) jobs.Event {
	e := t.head
	e.Type, e.Index = typ, t.Index
	return e
}

// say hands an event on to the pages. A page is told of one job after the other,
// as by a ComfyUI: while an earlier one of the same user is on its way home, this
// one's events wait; of what may be lost the newest.
func (t *Teller) say(e jobs.Event) {
	e.Progress = t.progress // set here, because the pacer reorders events of different lanes
	t.mu.Lock()
	t.last = e
	switch {
	case e.Binary == nil:
		t.recap.Add(events.Said{Type: e.Type, Raw: e.Text})
	case e.Droppable:
		t.recap.Add(events.Said{Type: events.TypePreview, Raw: e.Binary})
	}
	t.mu.Unlock()
	if t.MayTell() {
		t.publish(e)
		return
	}
	node := previewNode(e)
	superseded := func(u jobs.Event) bool { return u.Droppable && u.Type == e.Type && previewNode(u) == node }
	t.untold = append(slices.DeleteFunc(t.untold, superseded), e)
}

// previewNode returns the node that a preview names, or "". One node's preview does not replace
// another's.
func previewNode(e jobs.Event) string {
	f, err := events.ParseFrame(e.Binary)
	if err != nil || !f.Preview() {
		return ""
	}
	node, _ := f.NodeID()
	return node
}

// MayTell reports whether it is this job's turn to be told of, and tells what
// has waited for that.
func (t *Teller) MayTell() bool {
	for len(t.First) > 0 {
		select {
		case <-t.First[0]:
			t.First = t.First[1:]
		default:
			return false
		}
	}
	for _, e := range t.untold {
		t.publish(e)
	}
	t.untold = nil
	return true
}

// ToldFirst is closed when MayTell may have become true; nil when it is.
func (t *Teller) ToldFirst() <-chan struct{} {
	if len(t.First) == 0 {
		return nil
	}
	return t.First[0]
}

// Standing is what a page must hear of the job that comes in the middle of it, in this
// order. It may be called at any time.
func (t *Teller) Standing() (out []jobs.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, said := range t.recap.All() {
		e := t.last
		e.Type, e.Text, e.Binary, e.Droppable = said.Type, nil, nil, said.Binary() || said.Type == events.TypeProgressState
		if said.Binary() {
			e.Binary = said.Raw
		} else {
			e.Text = said.Raw
		}
		out = append(out, e)
	}
	return out
}
