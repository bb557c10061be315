package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// Rates of the feed.
const (
	tick = 250 * time.Millisecond // at most four updates a second
	beat = 2 * time.Second        // a page calls its data old after 5 s without one
	slow = 20 * time.Second       // a reader that takes nothing for so long is let go
)

// feed turns Views into server-sent events. The View is worked out once per
// tick however many pages look on, and not at all when none does.
type feed struct {
	src Source

	mu       sync.Mutex
	made     time.Time
	now      int64
	version  uint64
	sections map[string]section
}

// section is one member of the View with the version at which it last changed. Of a list
// each row has one too: while a job runs, its row alone is sent again.
type section struct {
	json    json.RawMessage // nil if the View now omits it
	version uint64
	rows    []row  // nil: it is no list
	whole   uint64 // the version at which the list was last another one than before with other rows
}

type row struct {
	json    json.RawMessage
	version uint64
}

// update is what a page is told: whole sections, and rows of lists by their place.
type update struct {
	Now  int64                              `json:"now"`
	View map[string]json.RawMessage         `json:"view,omitempty"`
	Rows map[string]map[int]json.RawMessage `json:"rows,omitempty"`
	// Removed names the sections that the View now omits. A snapshot just leaves them out.
	Removed []string `json:"removed,omitempty"`
}

func (u *update) empty() bool { return len(u.View)+len(u.Rows)+len(u.Removed) == 0 }

func newFeed(src Source) *feed { return &feed{src: src, sections: map[string]section{}} }

// since returns what changed after version v, and the version reached.
func (f *feed) since(ctx context.Context, v uint64) (u update, version uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.made) >= tick/2 {
		if err := f.refresh(); err != nil {
			return update{}, v, err
		}
	}
	u = update{Now: f.now, View: map[string]json.RawMessage{}, Rows: map[string]map[int]json.RawMessage{}}
	for name, s := range f.sections {
		if s.version <= v || s.json == nil && v == 0 || isHidden(ctx, name) {
			continue
		}
		if s.json == nil {
			u.Removed = append(u.Removed, name)
		} else if rows := s.since(v); rows != nil {
			u.Rows[name] = rows
		} else {
			u.View[name] = s.json
		}
	}
	return u, f.version, nil
}

// since are the rows that changed after version v, nil if all of the list is less to send.
func (s *section) since(v uint64) map[int]json.RawMessage {
	if s.rows == nil || s.whole > v {
		return nil
	}
	out := map[int]json.RawMessage{}
	for i, r := range s.rows {
		if r.version > v {
			out[i] = r.json
		}
	}
	if 2*len(out) > len(s.rows) {
		return nil
	}
	return out
}

// next is a member of the View as it is now, compared with what it was.
func next(old section, now json.RawMessage, version uint64) section {
	s := section{json: now, version: version, whole: version}
	var rows []json.RawMessage
	if len(now) == 0 || now[0] != '[' || json.Unmarshal(now, &rows) != nil {
		return s
	}
	s.rows = make([]row, len(rows))
	same := len(rows) == len(old.rows) && old.rows != nil
	for i, r := range rows {
		if s.rows[i] = (row{r, version}); same && bytes.Equal(old.rows[i].json, r) {
			s.rows[i].version = old.rows[i].version
		}
	}
	if same {
		s.whole = old.whole
	}
	return s
}

func (f *feed) refresh() error {
	view := f.src.View().Filled()
	raw, err := json.Marshal(view)
	if err != nil {
		return fmt.Errorf("could not encode the dashboard data: %w", err)
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return fmt.Errorf("could not decode the dashboard data: %w", err)
	}
	delete(members, "now") // moves by itself; it travels with every event
	f.made, f.now = time.Now(), view.Now
	version := f.version + 1
	for name := range f.sections {
		if _, present := members[name]; !present {
			members[name] = nil
		}
	}
	for name, m := range members {
		if old, ok := f.sections[name]; !ok || !bytes.Equal(old.json, m) {
			f.sections[name] = next(old, m, version)
			f.version = version
		}
	}
	return nil
}

// serve sends "snapshot" once, "update" when something changed and "beat" when
// nothing did. It returns when the reader goes away or the server stops.
func (f *feed) serve(w http.ResponseWriter, r *http.Request) {
	head := w.Header()
	head.Set("Content-Type", "text/event-stream")
	head.Set("Cache-Control", "no-store")
	head.Set("X-Accel-Buffering", "no")
	out := http.NewResponseController(w)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var seen uint64
	var spoke time.Time
	for name := "snapshot"; ; name = "update" {
		changed, version, err := f.since(r.Context(), seen)
		if err != nil {
			return
		}
		switch {
		case !changed.empty():
		case time.Since(spoke) >= beat:
			name = "beat"
		default:
			name = ""
		}
		if name != "" {
			if !send(w, out, name, version, changed) {
				return
			}
			seen, spoke = version, time.Now()
		}
		select {
		case <-r.Context().Done():
			return
		case <-ticker.C:
		}
	}
}

func send(w http.ResponseWriter, out *http.ResponseController, name string, version uint64, changed update) bool {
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
