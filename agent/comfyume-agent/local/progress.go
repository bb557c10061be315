package local

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/ahelme/comfyume/cluster"
)

// screen is the terminal: sentences that stay, and at its foot one line of how far things are.
type screen struct {
	out  io.Writer
	wide int // columns of the last line; 0 = there is none, as in a file

	mu     sync.Mutex
	foot   string
	step   string // "12 of 20", of what runs
	broken bool   // the workshop does not answer, and that was said
}

func newScreen(out io.Writer) *screen {
	s := &screen{out: out}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		s.wide = 80
		if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 20 {
			s.wide = w
		}
	}
	return s
}

// say writes a sentence that stays.
func (s *screen) say(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write(fmt.Sprintf(format, args...))
}

func (s *screen) write(text string) {
	if s.foot != "" {
		fmt.Fprint(s.out, "\r\x1b[K")
	}
	fmt.Fprintln(s.out, plain(text))
	fmt.Fprint(s.out, s.foot)
}

// trouble says once that the workshop is away; well says that it is back.
func (s *screen) trouble(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.broken {
		s.broken = true
		s.write(fmt.Sprintf(format, args...))
	}
}

func (s *screen) well(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken {
		s.broken = false
		s.write(fmt.Sprintf(format, args...))
	}
}

// show changes the line at the foot.
func (s *screen) show(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if line := []rune(plain(text)); s.wide > 0 {
		s.foot = string(line[:min(len(line), s.wide-1)])
		fmt.Fprint(s.out, "\r\x1b[K"+s.foot)
	}
}

// plain is a text without what a terminal would obey: names of workflows can hold anything.
func plain(text string) string {
	return strings.ReplaceAll(cluster.Visible(text), "\n", "")
}

// hear notes how far a running node is, of what the workshop tells a program.
func (s *screen) hear(said []byte) {
	var m struct {
		Type string `json:"type"`
		Data struct {
			Value float64 `json:"value"`
			Max   float64 `json:"max"`
		} `json:"data"`
	}
	if len(said) > 4<<10 || json.Unmarshal(said, &m) != nil || m.Type != "progress" && m.Type != "executing" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.step = ""; m.Type == "progress" && m.Data.Max > 1 {
		s.step = fmt.Sprintf(", step %.0f of %.0f", m.Data.Value, m.Data.Max)
	}
}

func (s *screen) stepNow() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.step
}

// job is one of the person's that has not ended, as the workshop tells them.
type job struct {
	Prompt string `json:"prompt_id"`
	Title  string `json:"title"`
	State  string `json:"state"`
	Reason string `json:"reason"`
}

func (j job) name() string {
	if j.Title == "" {
		return "Your job"
	}
	return j.Title
}

// lookEvery is how often it is asked how things are while something is queued.
const lookEvery = 2 * time.Second

// watch shows how the person's jobs are while there are any, and says how each ended.
func (d *door) watch(ctx context.Context) {
	open := map[string]job{}
	for known := true; ; {
		if len(open) == 0 && known {
			d.screen.show("")
			select {
			case <-ctx.Done():
				return
			case <-d.queued:
			}
		}
		var list struct {
			Jobs []job `json:"jobs"`
		}
		code, err := d.ask(ctx, "/workshop/queue", &list)
		if known = err == nil && code == http.StatusOK; known {
			d.compare(ctx, open, list.Jobs)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(lookEvery):
		}
	}
}

// compare brings open up to date.
func (d *door) compare(ctx context.Context, open map[string]job, now []job) {
	gone := map[string]job{}
	for id, j := range open {
		gone[id] = j
	}
	clear(open)
	foot := ""
	for _, j := range now {
		open[j.Prompt] = j
		delete(gone, j.Prompt)
		switch {
		case j.State == "running":
			foot = j.name() + " is running" + d.screen.stepNow()
		case foot == "" && j.Reason == "":
			foot = j.name() + " is waiting"
		case foot == "":
			foot = j.name() + " is waiting: " + j.Reason
		}
	}
	if len(now) > 1 {
		foot = fmt.Sprintf("%s (%d more in the queue)", foot, len(now)-1)
	}
	for _, j := range gone {
		d.screen.say("%s %s %s", d.timeZone(ctx).Stamp(time.Now(), "15:04"), j.name(), d.ending(ctx, j))
	}
	d.screen.show(foot)
}

// timeZone asks for the workshop's time zone. Without an answer it returns this machine's.
func (d *door) timeZone(ctx context.Context) cluster.TimeZone {
	var class struct {
		TimeZone string `json:"time_zone"`
	}
	if _, err := d.ask(ctx, "/workshop/class", &class); err != nil {
		return cluster.TimeZone{}
	}
	return cluster.TimeZoneNamed(class.TimeZone)
}

// ending says how a job ended.
func (d *door) ending(ctx context.Context, j job) string {
	var is struct {
		Status string `json:"status"`
		Error  struct {
			Message string `json:"exception_message"`
		} `json:"execution_error"`
	}
	if _, err := d.ask(ctx, "/api/jobs/"+url.PathEscape(j.Prompt), &is); err != nil {
		return "is no longer in the queue"
	}
	switch is.Status {
	case "completed":
		return "finished"
	case "failed":
		return "failed: " + strings.TrimSpace(is.Error.Message)
	case "cancelled":
		return "was cancelled"
	}
	return "is no longer in the queue"
}
