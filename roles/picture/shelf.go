package picture

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"sync"
	"time"
)

// Bounds of small pictures.
const (
	light     = 128 << 10 // bytes: a file up to here is its own small picture
	maxShelf  = 16 << 20  // bytes, of all that are kept
	eachTakes = 1 << 10   // beside its bytes
	againIn   = 10 * time.Second
)

// Shelf keeps small pictures by the name of what they were made of, which a digest is, and
// their size. The oldest go first. The zero value is ready.
type Shelf struct {
	readers Readers

	mu    sync.Mutex
	all   map[string]*small
	made  []*small // in this order
	bytes int      // of those
}

// small is a picture that was made, or is being made.
type small struct {
	name string
	done chan struct{} // closed when the rest is set
	raw  []byte
	err  error     // it cannot be had
	next time.Time // and is tried again then; zero: never
}

// What Kept says of a picture that is not there.
var (
	ErrAbsent = errors.New("this thumbnail has not been requested")
	ErrMaking = errors.New("this thumbnail is not ready yet")
)

// errLeft ends what was made for somebody who has gone. Who else waits makes it anew.
var errLeft = errors.New("the image request was cancelled")

func (s *small) ready() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// Kept returns a small picture if it is there, and waits for nothing.
func (s *Shelf) Kept(name string, most int) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.find(nameOf(name, most))
	switch {
	case one == nil:
		return nil, ErrAbsent
	case !one.ready() || !one.next.IsZero():
		return nil, ErrMaking
	}
	return one.raw, one.err
}

func nameOf(name string, most int) string { return name + "/" + strconv.Itoa(most) }

func (s *Shelf) find(name string) *small {
	one := s.all[name]
	if one != nil && one.ready() && !one.next.IsZero() && !time.Now().Before(one.next) {
		return nil
	}
	return one
}

// take returns a picture; with mine the caller has to make it.
func (s *Shelf) take(name string) (one *small, mine bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[string]*small{}
	}
	if one = s.find(name); one == nil {
		one, mine = &small{name: name, done: make(chan struct{})}, true
		s.all[name] = one
	}
	return one, mine
}

// put keeps what came of it.
func (s *Shelf) put(one *small, raw []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(one.done)
	one.raw, one.err = raw, err
	switch {
	case errors.Is(err, errLeft):
		one.next = time.Now()
	case err != nil && !errors.Is(err, ErrUnreadable) && !errors.Is(err, ErrTooMuch):
		one.next = time.Now().Add(againIn)
	}
	s.made = append(s.made, one)
	s.bytes += len(raw) + eachTakes
	for ; s.bytes > maxShelf; s.made = s.made[1:] {
		old := s.made[0]
		if s.bytes -= len(old.raw) + eachTakes; s.all[old.name] == old {
			delete(s.all, old.name)
		}
	}
}

// Small is a picture, at most so many pixels wide and high. One that is being made already,
// for whomever, is waited for.
func (s *Shelf) Small(ctx context.Context, who, name string, most int, from Source) ([]byte, error) {
	for {
		one, mine := s.take(nameOf(name, most))
		if mine {
			raw, err := s.shrink(ctx, who, most, from)
			if err != nil && ctx.Err() != nil {
				err = errLeft
			}
			s.put(one, raw, err)
		}
		select {
		case <-one.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if !errors.Is(one.err, errLeft) {
			return one.raw, one.err
		}
	}
}

// SmallFromLarge is Small for a Slow image. It derives every size from one of large pixels, so that the
// original is decoded once.
func (s *Shelf) SmallFromLarge(ctx context.Context, who, name string, most, large int, from Source) ([]byte, error) {
	if kept, err := s.Kept(name, most); err == nil {
		return kept, nil
	}
	raw, err := s.Small(ctx, who, name, large, from)
	if err != nil || most >= large {
		return raw, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }
	return s.Small(ctx, who, name, most, Source{Size: int64(len(raw)), Open: open})
}

// shrink makes it. A stranger's picture is read in a process of its own.
func (s *Shelf) shrink(ctx context.Context, who string, most int, from Source) ([]byte, error) {
	if from.Size <= light && !from.Slow {
		file, err := from.Open()
		if err != nil {
			return nil, err
		}
		raw, err := io.ReadAll(file)
		if err = errors.Join(err, file.Close()); err != nil || Showable(raw) {
			return raw, err
		}
	}
	var out bytes.Buffer
	err := s.readers.Small(ctx, who, most, &out, from)
	return out.Bytes(), err
}
