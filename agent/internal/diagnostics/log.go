package diagnostics

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	maxLogEntries  = 400
	maxSameMessage = 20
)

var (
	// plainFields hold identifiers and fixed words. Numbers, durations and booleans are always kept.
	plainFields = wordSet(`component worker node id version roles method state code phase task step verb event device
		package kind newest tested limit needs capacity size part environment change stack`)
	// errorFields hold free text.
	errorFields = wordSet(`err why reason waits output panic`)
	// personalFields mark a record about someone's job, request or file, or a hook's output.
	personalFields = wordSet(`user job attempt prompt_id item path name event panic`)
	// infrastructure components never handle prompts or participants' file names.
	infrastructure = wordSet(`agent consensus gossip tailnet software operator swarm site certificate frontend wheels
		listener scrub sweep blob copies mirror models backup`)
)

// Log keeps the allowed fields of the agent's recent log records. The zero value is ready to use.
type Log struct {
	mu       sync.Mutex
	entries  []Entry
	warnings int // how many it has seen
}

// Logger returns a logger that writes to both l and next.
func (l *Log) Logger(next *slog.Logger) *slog.Logger {
	return slog.New(&logHandler{log: l, next: next.Handler()})
}

type logHandler struct {
	log   *Log
	next  slog.Handler
	attrs []slog.Attr
}

func (h *logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.next.Enabled(ctx, level)
}

func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		attrs := slices.Clone(h.attrs)
		r.Attrs(func(a slog.Attr) bool {
			attrs = append(attrs, a)
			return true
		})
		// The built-in ComfyUI substitute logs its jobs' output as messages.
		if fields := allowedFields(attrs); fields["component"] != "sketch" {
			h.log.add(Entry{At: stamp(r.Time), Level: r.Level.String(), Message: cluster.Clip(r.Message, maxTextBytes), Fields: fields})
		}
	}
	if !h.next.Enabled(ctx, r.Level) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logHandler{h.log, h.next.WithAttrs(attrs), slices.Concat(h.attrs, attrs)}
}

func (h *logHandler) WithGroup(name string) slog.Handler {
	return &logHandler{h.log, h.next.WithGroup(name), h.attrs}
}

func allowedFields(attrs []slog.Attr) map[string]string {
	fields, errors, personal := map[string]string{}, map[string]string{}, false
	for _, a := range attrs {
		value := a.Value.Resolve()
		isNumber := slices.Contains([]slog.Kind{slog.KindInt64, slog.KindUint64, slog.KindFloat64, slog.KindDuration, slog.KindBool}, value.Kind())
		switch {
		case errorFields[a.Key]:
			errors[a.Key] = value.String()
		case a.Key == "model" && strings.Contains(value.String(), ":"): // OWNER:FOLDER/NAME
			personal = true
		case a.Key == "model", plainFields[a.Key], isNumber:
			fields[a.Key] = cluster.Clip(value.String(), maxTextBytes)
		}
		personal = personal || personalFields[a.Key]
	}
	// A failure to start quotes ComfyUI's last lines, which can be from a job.
	personal = personal || fields["phase"] == string(operations.Starting)
	for key, text := range errors {
		trusted := infrastructure[fields["component"]] || fields["component"] == "gpus" && key == "why"
		if personal || !trusted {
			text = summarise(text)
		}
		fields[key] = cluster.Clip(text, maxTextBytes)
	}
	return fields
}

// add makes room by dropping a repetition if there are many, and otherwise the oldest of the
// least important entries.
func (l *Log) add(e Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	info := slog.LevelInfo.String()
	if e.Level != info {
		l.warnings++
	}
	same, first := 0, 0
	for i, old := range slices.Backward(l.entries) {
		if old.Message == e.Message && old.Level == e.Level {
			same, first = same+1, i
		}
	}
	switch {
	case same >= maxSameMessage:
		l.entries = slices.Delete(l.entries, first, first+1)
	case len(l.entries) >= maxLogEntries:
		oldest := max(0, slices.IndexFunc(l.entries[:maxLogEntries/2], func(old Entry) bool { return old.Level == info }))
		l.entries = slices.Delete(l.entries, oldest, oldest+1)
	}
	l.entries = append(l.entries, e)
}

// restore puts the entries of an earlier run before this run's.
func (l *Log) restore(earlier []Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = newest(slices.Concat(earlier, l.entries), maxLogEntries)
}

func (l *Log) recent() (entries []Entry, warnings int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries), l.warnings
}
