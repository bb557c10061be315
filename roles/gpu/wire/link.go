package wire

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/google/uuid"
)

// Link is one connection to ComfyUI: its socket, who hears of what comes in, and
// what was uploaded since it stands.
type Link struct {
	ID       string // what ComfyUI calls it: nobody else can guess it
	Worn     bool   // it took the id of an earlier one over for a job; the next job gets another
	socket   *client.Socket
	Lost     chan struct{} // closed by the reader when the socket has failed
	reader   sync.WaitGroup
	Doomed   atomic.Bool       // the process at the other end is about to be ended
	Uploaded map[string]string // folder and name -> how a graph names it; for the one attempt that is prepared

	mu    sync.Mutex
	boxes []*Inbox // of the jobs that ComfyUI has or had, the newest last
}

// None is a connection that is not there.
var None = func() *Link {
	l := &Link{Lost: make(chan struct{})}
	close(l.Lost)
	return l
}()

// Open makes a connection under an id, "" for a new one, which nobody hears until
// start. ctx bounds the opening only.
func Open(ctx context.Context, c *client.Client, id string) (*Link, error) {
	l := &Link{ID: id, Worn: id != "", Lost: make(chan struct{}), Uploaded: map[string]string{}}
	if id == "" {
		l.ID = uuid.NewString()
	}
	var err error
	l.socket, err = c.Dial(ctx, l.ID, map[string]any{"supports_preview_metadata": true, "supports_progress_text_metadata": true})
	return l, err
}

// Start has what comes in given to its jobs.
func (l *Link) Start() { l.reader.Go(l.read) }

// HangUp ends the connection and waits for its reader.
func (l *Link) HangUp() error {
	defer l.reader.Wait()
	return l.socket.Close()
}

// Part says goodbye; Lost is closed when ComfyUI has ended its side.
func (l *Link) Part() { l.socket.Part() }

// Listen opens the way for a job's events.
func (l *Link) Listen(b *Inbox) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.boxes = append(l.boxes, b)
}

// Deafen closes it.
func (l *Link) Deafen(b *Inbox) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.boxes = slices.DeleteFunc(l.boxes, func(c *Inbox) bool { return c == b })
}

// Dead reports whether the socket has failed.
func (l *Link) Dead() bool {
	select {
	case <-l.Lost:
		return true
	default:
		return false
	}
}

// read takes all that comes; Close of the socket ends it.
func (l *Link) read() {
	defer close(l.Lost)
	for {
		e, err := l.socket.Read(context.Background())
		if err != nil {
			return
		}
		l.deliver(e)
	}
}

// deliver gives an event to the job that it names; one that names none is the
// newest job's. What is about others is passed over.
func (l *Link) deliver(e client.Event) {
	var id string
	var named bool
	if e.Frame != nil {
		*e.Frame = e.Frame.SplitTextPrompt()
		id, named = e.Frame.PromptID()
	} else {
		id, named = e.Message.PromptID()
	}
	l.mu.Lock()
	var to *Inbox
	for _, b := range l.boxes {
		if !named || b.id == id {
			to = b
		}
	}
	l.mu.Unlock()
	if to != nil {
		to.put(e)
	}
}

// Inbox keeps events for a job until they are handled. It takes all, so that a
// slow fetch of a result never holds up ComfyUI's own sending.
type Inbox struct {
	id   string          // of the prompt at ComfyUI
	over func(well bool) // called at its last word

	mu   sync.Mutex
	well bool // it said that the job went well
	list []client.Event
	Wake chan struct{} // one token when list is not empty
}

// NewInbox is for the events of a prompt; over is called at ComfyUI's last word of it.
func NewInbox(id string, over func(well bool)) *Inbox {
	return &Inbox{id: id, over: over, Wake: make(chan struct{}, 1)}
}

// crowded is how many events may wait before previews are passed over.
const crowded = 64

func (b *Inbox) put(e client.Event) {
	if ends, well := b.add(e); ends {
		b.over(well)
	}
}

func (b *Inbox) add(e client.Event) (ends, well bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.list) >= crowded && e.Frame != nil && e.Frame.Preview() {
		return false, false
	}
	e.Received = time.Now()
	b.list = append(b.list, e)
	select {
	case b.Wake <- struct{}{}:
	default:
	}
	if e.Message == nil {
		return false, false
	}
	b.well = b.well || e.Message.Type == events.TypeExecutionSuccess
	id, named := e.Message.PromptID()
	return named && id == b.id && e.Message.Ends(), b.well
}

// Take empties the inbox.
func (b *Inbox) Take() []client.Event {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := b.list
	b.list = nil
	return out
}
