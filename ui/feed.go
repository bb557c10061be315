package ui

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/ahelme/comfyume/ui/static"
)

// Rates of the feed.
const (
	tick = 250 * time.Millisecond // at most four updates a second
	beat = 2 * time.Second        // a page calls its data old after 5 s without one
	slow = 20 * time.Second       // a reader that takes nothing for so long is let go
)

// feed turns Views into server-sent events. All readers share each View, and none is built
// while there is no reader.
type feed struct {
	src     Source
	patches bool // the page's format; other programs get whole sections and rows

	mu       sync.Mutex
	made     time.Time
	revision uint64
	latest   frame
	starts   startTimes
}

// revisioned is a Source that can cheaply tell whether its stored data has changed. Everything
// else in a View comes from reports that arrive once a second.
type revisioned interface{ Revision() uint64 }

// frame is an encoded View, whose time is kept separately because it always changes.
type frame struct {
	now     int64
	version uint64
	view    *value
}

// sections returns the parts of the View that a reader may see.
func (f frame) sections(ctx context.Context) map[string]*value {
	if f.view == nil {
		return nil
	}
	visible := maps.Clone(f.view.parsed().fields)
	maps.DeleteFunc(visible, func(name string, _ *value) bool { return name == "now" || isHidden(ctx, name) })
	return visible
}

// update holds either a patch, or whole sections and rows of lists by their position.
type update struct {
	Now   int64                     `json:"now"`
	Patch patch                     `json:"patch,omitzero"`
	View  map[string]*value         `json:"view,omitempty"`
	Rows  map[string]map[int]*value `json:"rows,omitempty"`
	// Removed names the sections that the View now omits. A snapshot just leaves them out.
	Removed []string `json:"removed,omitempty"`
}

func (u *update) empty() bool {
	return len(u.View)+len(u.Rows)+len(u.Removed)+len(u.Patch.Fields)+len(u.Patch.Removed) == 0
}

func serveEvents(src Source) http.HandlerFunc {
	feeds := map[bool]*feed{false: {src: src}, true: {src: src, patches: true}}
	return func(w http.ResponseWriter, r *http.Request) {
		feeds[r.URL.Query().Get("patches") == "true"].serve(w, r)
	}
}

// since returns what has changed since a frame, and the current frame.
func (f *feed) since(ctx context.Context, seen frame) (update, frame, error) {
	latest, err := f.current()
	u := update{Now: latest.now}
	if err != nil || latest.view == seen.view {
		return u, seen, err
	}
	old, current := seen.sections(ctx), latest.sections(ctx)
	if f.patches && old != nil {
		u.Patch = diffFields(old, current)
		return u, latest, nil
	}
	u.View, u.Rows = map[string]*value{}, map[string]map[int]*value{}
	for name, section := range current {
		if section.equal(old[name]) {
			continue
		}
		if rows := changedRows(old[name], section); len(rows) > 0 && 2*len(rows) <= len(section.items) {
			u.Rows[name] = rows
		} else {
			u.View[name] = section
		}
	}
	for name := range old {
		if current[name] == nil {
			u.Removed = append(u.Removed, name)
		}
	}
	return u, latest, nil
}

// changedRows compares two lists of the same length by position. It returns nothing for other values.
func changedRows(old, current *value) map[int]*value {
	if old == nil || len(old.parsed().items) != len(current.parsed().items) {
		return nil
	}
	rows := map[int]*value{}
	for i, row := range current.items {
		if !row.equal(old.items[i]) {
			rows[i] = row
		}
	}
	return rows
}

func (f *feed) current() (frame, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	revision, maxAge := f.revision, tick
	if src, ok := f.src.(revisioned); ok {
		if revision = src.Revision(); revision == f.revision {
			maxAge = time.Second
		}
	}
	if age := time.Since(f.made); age < maxAge-tick/2 {
		cached := f.latest
		cached.now += age.Milliseconds()
		return cached, nil
	}
	view := f.src.View().Filled()
	if f.patches {
		view.Queue, f.starts = f.starts.steady(view.Queue, view.Now)
	}
	f.latest.now, view.Now = view.Now, 0
	raw, err := json.Marshal(view)
	if err != nil {
		return frame{}, fmt.Errorf("could not encode the dashboard data: %w", err)
	}
	if encoded := (&value{raw: raw}); !encoded.equal(f.latest.view) {
		f.latest.view = encoded
		f.latest.version++
	}
	f.made, f.revision = time.Now(), revision
	return f.latest, nil
}

// serve sends "snapshot" once, "update" when something changed and "beat" when
// nothing did. It returns when the reader goes away or the server stops.
func (f *feed) serve(w http.ResponseWriter, r *http.Request) {
	head := w.Header()
	head.Set("Content-Type", "text/event-stream")
	head.Set("Cache-Control", "no-store")
	head.Set("X-Accel-Buffering", "no")
	var body io.Writer = w
	if f.patches && static.AcceptsGzip(r.Header.Get("Accept-Encoding")) {
		head.Set("Content-Encoding", "gzip")
		buffer := bufio.NewWriter(w)
		body = compressedEvents{gzip.NewWriter(buffer), buffer}
	}
	out := http.NewResponseController(w)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var seen frame
	var spoke time.Time
	for name := "snapshot"; ; name = "update" {
		changed, latest, err := f.since(r.Context(), seen)
		if err != nil {
			return
		}
		if seen = latest; changed.empty() {
			name = "beat"
		}
		if name != "beat" || time.Since(spoke) >= beat {
			if !send(body, out, name, seen.version, changed) {
				return
			}
			spoke = time.Now()
		}
		select {
		case <-r.Context().Done():
			return
		case <-ticker.C:
		}
	}
}

func send(w io.Writer, out *http.ResponseController, name string, version uint64, changed update) bool {
	data, err := json.Marshal(changed)
	if err != nil {
		return false
	}
	_ = out.SetWriteDeadline(time.Now().Add(slow)) // not every writer has deadlines; Flush tells the rest
	if _, err := fmt.Fprintf(w, "id: %d\nevent: %s\ndata: %s\n\n", version, name, data); err != nil {
		return false
	}
	return out.Flush() == nil
}

// compressedEvents is one gzip stream that is flushed after each event. The buffer joins gzip's
// small writes, each of which a gateway would send as a packet.
type compressedEvents struct {
	zip    *gzip.Writer
	buffer *bufio.Writer
}

func (c compressedEvents) Write(event []byte) (int, error) {
	n, err := c.zip.Write(event)
	return n, errors.Join(err, c.zip.Flush(), c.buffer.Flush())
}
