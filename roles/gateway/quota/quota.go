package quota

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// maxReplaced is how many bytes more than somebody has now they may have stored
// lately: what is replaced or removed stays on the disk for a day or two, so that it
// can be brought back.
const maxReplaced = 10 << 30

// What one person's settings and documents may add to the log that all nodes keep for a
// while: so many bytes at once, and a second after that.
const (
	loggedAtOnce  = 16 << 20
	loggedASecond = 64 << 10
)

// Book is what each person makes this node store, and what of it they may.
type Book struct {
	cfg Config
	of  sync.Map // *Person by cluster.User; never forgotten: there are as many as people
}

// Config of a Book.
type Config struct {
	Files       func(func(*files.Table))
	Catalogue   func() *catalogue.Table
	Room        func(u cluster.User, n int64) error // refuses, with NoSpace or Quota, n bytes more
	MaxReplaced int64                               // bytes more than they have now that one person may have stored lately; 0 = 10 GiB
	Now         func() time.Time
	// Admit replaces Room if it is set. It is asked before an upload starts, and as it arrives.
	Admit func(cluster.User, Upload) error
}

// SmallUpload is the largest file, such as a start frame, that may use the space kept for results.
const SmallUpload = 32 << 20

// smallDocument is the largest saved workflow or document that is not treated as an upload.
const smallDocument = 4 << 20

// Upload describes what a person is about to store, including their other uploads in progress.
type Upload struct {
	Bytes    int64 // 0 if the size is unknown and nothing has arrived
	Written  int64 // how many of them are on the disk already
	Copied   bool  // it is copied into the store when it is complete, so it briefly needs twice the space
	Document bool  // a storage quota does not refuse it
}

// New makes a Book in which nothing stands.
func New(cfg Config) *Book {
	if cfg.MaxReplaced == 0 {
		cfg.MaxReplaced = maxReplaced
	}
	if cfg.Admit == nil {
		cfg.Admit = func(u cluster.User, up Upload) error {
			if up.Document {
				return nil
			}
			return cfg.Room(u, up.Bytes)
		}
	}
	return &Book{cfg: cfg}
}

// Person is what one person makes this node store.
type Person struct {
	all      *Book
	user     cluster.User
	changing sync.Mutex // held from the look at the bounds until the change is in the table
	copying  sync.Mutex // likewise for a copy, which may make several changes

	mu          sync.Mutex
	coming      int64 // bytes of uploads that are on their way
	spooled     int64 // bytes of the resumable upload that is being stored
	day         time.Time
	today, last int64 // bytes that were stored in this day of theirs and the one before
	logged      float64
	at          time.Time // when logged was counted
}

// Of is what a user makes this node store.
func (q *Book) Of(u cluster.User) *Person {
	s, _ := q.of.LoadOrStore(u, &Person{all: q, user: u})
	return s.(*Person)
}

// Change begins a change that is within somebody's bounds only if no other comes between;
// done ends it.
func (s *Person) Change() (done func()) {
	s.changing.Lock()
	return s.changing.Unlock
}

// Copy waits for the person's other copies to end, so that Room counts what they stored. Unlike
// Change, it does not delay their saves while large files are copied.
func (s *Person) Copy() (done func()) {
	s.copying.Lock()
	return s.copying.Unlock
}

// ErrTooMany is for whom Log refuses.
var ErrTooMany = cluster.Errorf(cluster.Quota, "Too many changes in a short time. Wait a minute and try again.")

// Log reports whether n bytes more may go into the log now, and counts them.
func (s *Person) Log(n int) bool {
	now := s.all.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logged = max(0, s.logged-now.Sub(s.at).Seconds()*loggedASecond)
	s.at = now
	if s.logged+float64(n) > loggedAtOnce {
		return false
	}
	s.logged += float64(n)
	return true
}

// Room refuses n bytes more of somebody, with those that are on their way.
func (s *Person) Room(n int64) error { return s.Admit(Upload{Bytes: n}) }

// Admit is Room for an upload that may have started.
func (s *Person) Admit(up Upload) error {
	s.mu.Lock()
	up.Written = max(up.Written, min(s.spooled, up.Bytes)) + s.coming
	up.Bytes += s.coming
	s.mu.Unlock()
	if err := s.all.cfg.Admit(s.user, up); err != nil {
		return err
	}
	return s.NotReplaced(up.Bytes)
}

// RoomForDocument refuses a document of n bytes. Workflows of ordinary size can be saved even when
// uploads are refused.
func (s *Person) RoomForDocument(n int64) error {
	if n <= smallDocument {
		return s.NotReplaced(n)
	}
	return s.Admit(Upload{Bytes: n, Document: true})
}

// Spooled tells Room, until done is called, that n bytes of the next file are on the disk already.
func (s *Person) Spooled(n int64) (done func()) {
	add := func(n int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.spooled += n
	}
	add(n)
	return func() { add(-n) }
}

// Space is Room without the limit on what was replaced.
func (s *Person) Space(n int64) error { return s.SpaceFor(Upload{Bytes: n}) }

// SpaceFor is Admit without the limit on what was replaced.
func (s *Person) SpaceFor(up Upload) error { return s.all.cfg.Admit(s.user, up) }

// NotReplaced refuses bytes of somebody who has replaced or removed too many.
func (s *Person) NotReplaced(n int64) error {
	have := s.all.cfg.Catalogue().Owned(s.user)
	s.all.cfg.Files(func(t *files.Table) { have += t.Used(s.user).Total() })
	if s.Lately(0)+n > have+s.all.cfg.MaxReplaced {
		return cluster.Errorf(cluster.Quota, "This file and the files you recently replaced or deleted add up to more than %s. Space from old files isn't freed immediately. You can still save small changes. For large files, try again in a day or two, or ask your instructor.", web.InBytes(s.all.cfg.MaxReplaced))
	}
	return nil
}

// Lately adds bytes that were stored, and returns all of the last day or two.
func (s *Person) Lately(n int64) int64 {
	now := s.all.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch days := now.Sub(s.day) / (24 * time.Hour); {
	case days >= 2:
		s.day, s.today, s.last = now, 0, 0
	case days == 1:
		s.day, s.today, s.last = s.day.Add(24*time.Hour), 0, s.today
	}
	s.today += n
	return s.today + s.last
}

// Arrival is the file of an upload while it comes. It is looked at as it grows, and
// once more with all that follows it in the form, before it gets a name on the disk:
// what is refused leaves nothing there.
type Arrival struct {
	io.Reader
	of       *Person
	rest     func() error // reads what follows the file, and says whether all of it is well
	size     int64
	unlooked int64
	ended    error
}

// roomEvery is after how many bytes the room for an upload is looked at again.
const roomEvery = 8 << 20

// Read reads on as long as there is room.
func (a *Arrival) Read(p []byte) (int, error) {
	if a.ended != nil {
		return 0, a.ended
	}
	n, err := a.Reader.Read(p)
	a.came(int64(n))
	if a.unlooked += int64(n); a.unlooked >= roomEvery || errors.Is(err, io.EOF) {
		a.unlooked = 0
		if full := a.of.Room(0); full != nil {
			err = full
		}
	}
	if errors.Is(err, io.EOF) {
		if wrong := a.rest(); wrong != nil {
			err = wrong
		}
	}
	a.ended = err
	return n, err
}

// Arrive reads an upload's file; rest is called at its end.
func (s *Person) Arrive(file io.Reader, rest func() error) *Arrival {
	return &Arrival{Reader: file, of: s, rest: rest}
}

func (a *Arrival) came(n int64) {
	a.of.mu.Lock()
	defer a.of.mu.Unlock()
	a.of.coming += n
	a.size += n
}

// Entered ends the arrival: its bytes stand in the table, or are gone.
func (a *Arrival) Entered() { a.came(-a.size) }
