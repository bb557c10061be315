package pictures

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/picture"
)

// Paces and bounds of the wall.
const (
	pace        = time.Second // between two pictures of one person
	glance      = pace / 4    // how often it is looked whether there are newer ones
	beat        = 15 * time.Second
	slow        = 20 * time.Second // a reader that takes nothing for so long is let go
	tile        = 512              // pixels of a result
	maxPreview  = 1 << 20          // bytes
	lookBack    = 3                // jobs whose results may be gone
	maxLookBack = 20               // including jobs that made only audio or text
)

// preview is what a job said last of what it makes.
type preview struct {
	job    jobs.ID
	epoch  uint64
	at     time.Time
	frame  []byte // as it came
	inside []byte // the picture in it, once somebody has looked
}

// Hear takes what running jobs say and keeps the newest preview of each person.
func (p *Pictures) Hear(e jobs.Event) {
	if e.Binary == nil || !e.Droppable || len(e.Binary) > maxPreview {
		return
	}
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if was, ok := p.said[e.Job.User]; ok && was.job != e.Job && now.Sub(was.at) < pace {
		return // two jobs at once do not take turns in one tile
	}
	p.said[e.Job.User] = preview{job: e.Job, epoch: e.Epoch, at: now, frame: e.Binary}
}

// last is somebody's newest preview. One that no page could show is forgotten.
func (p *Pictures) last(u cluster.User) preview {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, ok := p.said[u]
	if !ok || s.inside != nil {
		return s
	}
	f, err := events.ParseFrame(s.frame)
	if _, image, ok := f.AnimationFrame(); ok {
		f.Payload = image
	}
	if err != nil || !picture.Showable(f.Payload) {
		delete(p.said, u)
		return preview{}
	}
	s.inside = f.Payload
	p.said[u] = s
	return s
}

// head says whose a picture is, and what.
type head struct {
	User   cluster.User `json:"user"`
	Kind   string       `json:"kind"` // preview or result
	Prompt string       `json:"prompt_id"`
	At     int64        `json:"at"`

	lacksPoster bool // on a busy GPU, a video's poster arrives after its job has ended
}

// sight is what there is to see of somebody.
type sight struct {
	head
	preview []byte     // the last one of the same job, if it is known
	file    files.File // of a result
}

// newest is the preview of the job that runs, else what the last job made that made
// anything to be seen.
func (p *Pictures) newest(u cluster.User) sight {
	last, m := p.last(u), p.node.Core.Machine
	var made []sight
	running, certain := false, 0
	m.Jobs(func(t *jobs.Table) {
		if j, ok := t.Job(last.job); ok && j.State.Active() && j.Epoch == last.epoch {
			running = true
			return
		}
		for _, j := range t.Ended(u) {
			s := sight{head: head{User: u, Kind: "result", Prompt: j.ID.Prompt, At: j.Ended}}
			if j.State != jobs.Done || j.Hidden || j.Restored || json.Unmarshal(j.Preview, &s.file.Place) != nil || s.file.Place.Name == "" {
				continue
			}
			made = append(made, s) // other formats count too if they have a poster
			if visual(kindOf(s.file.Place.Name)) {
				certain++
			}
			if certain == lookBack || len(made) == maxLookBack {
				return
			}
		}
	})
	if running {
		return sight{head: head{User: u, Kind: "preview", Prompt: last.job.Prompt, At: last.at.UnixMilli()}, preview: last.inside}
	}
	out := sight{head: head{User: u}}
	m.Files(func(t *files.Table) {
		for _, s := range made {
			if f, here := t.File(u, s.file.Place); here && visual(fileKind(f)) {
				s.file, s.lacksPoster = f, thumbnailSource(f, tile) == ""
				out = s
				return
			}
		}
	})
	if out.Prompt == last.job.Prompt {
		out.preview = last.inside
	}
	return out
}

func visual(kind string) bool { return kind == "image" || kind == "video" }

func kindOf(name string) string {
	ctype, _ := web.MediaType(name)
	switch kind, _, _ := strings.Cut(ctype, "/"); kind {
	case "image", "video", "audio":
		return kind
	}
	return "other"
}

// page is an open dashboard.
type page struct {
	*Pictures
	w       http.ResponseWriter
	out     *http.ResponseController
	sent    map[cluster.User]head
	when    map[cluster.User]time.Time
	settled map[cluster.User]sources // as they were when the page was last found to be up to date
	spoke   time.Time
	making  sync.WaitGroup // what is not made yet
}

// sources identifies everything that a user's picture depends on.
type sources struct {
	applied uint64
	preview time.Time
}

// stream sends everybody's newest picture, and then what changes. What is written is
// looked for just before, so whoever reads slowly gets fewer, and the newest.
func (p *Pictures) stream(w http.ResponseWriter, r *http.Request) {
	for name, value := range map[string]string{"Content-Type": "application/octet-stream", "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "X-Accel-Buffering": "no"} {
		w.Header().Set(name, value)
	}
	to := &page{Pictures: p, w: w, out: http.NewResponseController(w), sent: map[cluster.User]head{}, when: map[cluster.User]time.Time{}}
	to.settled = map[cluster.User]sources{}
	defer to.making.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	tick := time.NewTicker(glance)
	defer tick.Stop()
	for {
		for _, u := range p.people() {
			if to.update(ctx, u) != nil {
				return
			}
		}
		if time.Since(to.spoke) > beat && to.send(head{}, nil) != nil { // also when there is nothing at the beginning
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// update sends somebody's newest picture if the page has another, and has had that for a
// while.
func (t *page) update(ctx context.Context, u cluster.User) error {
	if time.Since(t.when[u]) < pace-glance/2 { // ticks are not to the millisecond
		return nil
	}
	applied, _ := t.node.Core.Machine.Applied()
	from := sources{applied, t.last(u).at}
	if t.settled[u] == from {
		return nil
	}
	now := t.newest(u)
	if now.head == t.sent[u] || now.Kind == "" && t.sent[u].Kind == "" {
		t.settled[u] = from
		return nil
	}
	raw, ready := t.picture(ctx, now)
	if !ready {
		return nil
	}
	err := t.send(now.head, raw)
	t.sent[u], t.when[u] = now.head, time.Now()
	return err
}

// picture is that of a sight; without ready it is being made. A video without a poster, and
// what cannot be read here, is seen as its job showed it last.
func (t *page) picture(ctx context.Context, s sight) (raw []byte, ready bool) {
	ref := thumbnailSource(s.file, tile)
	if ref == "" {
		return s.preview, true
	}
	raw, err := t.shelf.Kept(string(ref), tile)
	switch {
	case errors.Is(err, picture.ErrAbsent):
		t.making.Go(func() { _, _ = t.thumbnail(ctx, s.User, s.file, ref, tile) }) // the next glance sees what came of it
		return nil, false
	case errors.Is(err, picture.ErrMaking):
		return nil, false
	case err != nil:
		return s.preview, true
	}
	return raw, true
}

func (t *page) send(h head, raw []byte) error {
	t.spoke = time.Now()
	_ = t.out.SetWriteDeadline(t.spoke.Add(slow)) // not every writer has deadlines; Flush tells the rest
	if _, err := t.w.Write(frame(h, raw)); err != nil {
		return err
	}
	return t.out.Flush()
}

// frame is a picture behind its head.
func frame(h head, raw []byte) []byte {
	said, err := json.Marshal(h)
	if err != nil {
		panic(err) // three texts and a number
	}
	out := make([]byte, 0, 8+len(said)+len(raw))
	out = append(binary.BigEndian.AppendUint32(out, uint32(len(said))), said...) //nolint:gosec // far below 4 GiB
	return append(binary.BigEndian.AppendUint32(out, uint32(len(raw))), raw...)  //nolint:gosec // likewise
}

// people are those who can be seen.
func (p *Pictures) people() (out []cluster.User) {
	p.node.Core.Machine.People(func(t *people.Table) {
		for _, one := range t.People() {
			out = append(out, one.Name)
		}
	})
	return out
}
