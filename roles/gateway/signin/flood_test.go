package signin_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// counts runs n sign-ins at once and counts their answers.
func counts(t *testing.T, s *signin.SignIn, n int, of func(i int) (header, from string)) map[cluster.Code]int {
	t.Helper()
	var wg sync.WaitGroup
	var mu sync.Mutex
	out := map[cluster.Code]int{}
	for i := range n {
		wg.Go(func() {
			header, from := of(i)
			_, err := s.Basic(t.Context(), header, from)
			mu.Lock()
			defer mu.Unlock()
			out[cluster.CodeOf(err)]++
		})
	}
	wg.Wait()
	return out
}

func TestParallelGuessesAreCountedBeforeTheyAreHashed(t *testing.T) {
	var n atomic.Int64
	now := time.Unix(1_000_000, 0)
	s := build(t, newBook(t, "user001"), &n, func() time.Time { return now })
	got := counts(t, s, 500, func(i int) (string, string) { return basic("user001", fmt.Sprint("guess", i)), "attacker" })
	if n.Load() > 10 || got[cluster.Quota] < 490 || got[""] != 0 {
		t.Errorf("%d of 500 guesses were hashed: %v", n.Load(), got)
	}
}

// A page asks for sixty files at once with the password that its tab remembers.
func TestOneOldPasswordOfAWholePageIsOneWrongPassword(t *testing.T) {
	var n atomic.Int64
	now := time.Unix(1_000_000, 0)
	s := build(t, newBook(t, "user001"), &n, func() time.Time { return now })
	got := counts(t, s, 60, func(int) (string, string) { return basic("user001", "last week's"), "classroom" })
	if got[""] != 0 || got[cluster.Unauthorized] == 0 {
		t.Errorf("answers %v", got)
	}
	if _, err := s.Basic(t.Context(), basic("user001", "pw-user001"), "classroom"); err != nil {
		t.Errorf("the right password afterwards: %v", err)
	}
}

// TestHashingIsBounded holds every hash and sees that no more than half of the
// cores are at it, that what is known already is let in meanwhile, and that a
// caller who waits too long is told so.
func TestHashingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBook(t, "user001", "user002", "user003", "user004", "user005")
		held, inside := make(chan struct{}), atomic.Int64{}
		hold := atomic.Bool{}
		s, err := signin.New(signin.Config{Person: b.person, Logger: slog.New(slog.DiscardHandler), Verify: func(hash, password string) bool {
			inside.Add(1)
			defer inside.Add(-1)
			if hold.Load() {
				<-held
				return false
			}
			return signin.Verify(hash, password)
		}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Basic(t.Context(), basic("user001", "pw-user001"), "home"); err != nil {
			t.Fatal(err)
		}
		hold.Store(true)
		var wg sync.WaitGroup
		codes := make(chan cluster.Code, 40)
		for i := range 40 {
			wg.Go(func() {
				_, err := s.Basic(t.Context(), basic(fmt.Sprint("user00", 2+i%4), fmt.Sprint("guess", i)), fmt.Sprint("10.0.0.", i))
				codes <- cluster.CodeOf(err)
			})
		}
		synctest.Wait()
		if got := inside.Load(); got < 1 || got > 8 {
			t.Errorf("%d hash at once", got)
		}
		if _, err := s.Basic(t.Context(), basic("user001", "pw-user001"), "home"); err != nil {
			t.Errorf("someone known waited behind a flood: %v", err)
		}
		time.Sleep(11 * time.Second) // of the bubble's clock
		synctest.Wait()
		if len(codes) < 30 {
			t.Errorf("%d of 40 were answered after 11 s", len(codes))
		}
		close(held)
		wg.Wait()
		close(codes)
		seen := map[cluster.Code]int{}
		for c := range codes {
			seen[c]++
		}
		if seen[cluster.Unavailable] < 30 || seen[""] != 0 {
			t.Errorf("answers %v", seen)
		}
	})
}

func TestQuotaNamesTheWait(t *testing.T) {
	var n atomic.Int64
	now := time.Unix(1_000_000, 0)
	s := build(t, newBook(t, "user001"), &n, func() time.Time { return now })
	var err error
	for i := range 11 {
		_, err = s.Basic(t.Context(), basic("user001", fmt.Sprint(i)), "here")
	}
	if cluster.CodeOf(err) != cluster.Quota || !strings.Contains(cluster.MessageOf(err), "Try again in 6 seconds") && !strings.Contains(cluster.MessageOf(err), "Try again in 7 seconds") {
		t.Errorf("got %v", err)
	}
}

func TestUnknownNameCostsAHashToo(t *testing.T) {
	var n atomic.Int64
	s := build(t, newBook(t, "user001"), &n, nil)
	for i, name := range []string{"user001", "nobody", "root"} {
		if _, err := s.Basic(t.Context(), basic(name, "wrong"), "here"); cluster.CodeOf(err) != cluster.Unauthorized || n.Load() != int64(i+1) {
			t.Errorf("%s: %v after %d hashes", name, err, n.Load())
		}
	}
	if cost, err := bcrypt.Cost([]byte(signin.NobodyHash)); err != nil || cost != bcrypt.DefaultCost {
		t.Errorf("an unknown name costs %d (%v), a password %d", cost, err, bcrypt.DefaultCost)
	}
}

func TestKnownForFiveMinutes(t *testing.T) {
	var n atomic.Int64
	now := time.Unix(1_000_000, 0)
	s := build(t, newBook(t, "user001"), &n, func() time.Time { return now })
	for _, c := range []struct {
		later  time.Duration
		hashes int64
	}{{0, 1}, {4*time.Minute + 59*time.Second, 1}, {2 * time.Second, 2}, {time.Minute, 2}} {
		now = now.Add(c.later)
		if _, err := s.Basic(t.Context(), basic("user001", "pw-user001"), "here"); err != nil || n.Load() != c.hashes {
			t.Errorf("%s later: %v, %d hashes, want %d", c.later, err, n.Load(), c.hashes)
		}
	}
}

// TestUnknownNamesDoNotDelayAParticipant: forty made-up names wait to be hashed
// when a participant comes; they are next, not forty-first.
func TestUnknownNamesDoNotDelayAParticipant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBook(t, "user001")
		goOn, strangers := make(chan struct{}), atomic.Int64{}
		s, err := signin.New(signin.Config{Person: b.person, Logger: slog.New(slog.DiscardHandler), Verify: func(hash, password string) bool {
			if password == "guess" {
				strangers.Add(1)
				<-goOn
				return false
			}
			return signin.Verify(hash, password)
		}})
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for i := range 40 {
			wg.Go(func() { _, _ = s.Basic(t.Context(), basic(fmt.Sprint("nobody", i), "guess"), "attacker") })
		}
		synctest.Wait()
		in := make(chan error, 1)
		wg.Go(func() {
			_, err := s.Basic(t.Context(), basic("user001", "pw-user001"), "attacker")
			in <- err
		})
		synctest.Wait()
		goOn <- struct{}{}
		synctest.Wait()
		select {
		case err := <-in:
			if err != nil {
				t.Error(err)
			}
		default:
			t.Errorf("a participant still waits after %d strangers", strangers.Load())
		}
		close(goOn)
		wg.Wait()
	})
}

// flooded is a gateway in virtual time, with one core to hash on.
func flooded(t *testing.T, n *atomic.Int64) *signin.SignIn {
	t.Helper()
	hash := cheap("teach-pw")
	s, err := signin.New(signin.Config{
		Person: newBook(t, "user001", "user002", "user003").person, Instructor: "teacher", InstructorHash: func() string { return hash }, Logger: slog.New(slog.DiscardHandler), Pause: time.Second,
		Verify: func(hash, password string) bool {
			n.Add(1)
			time.Sleep(80 * time.Millisecond) // a hash on a slow core
			return strings.HasPrefix(hash, "{SHA}") && signin.Verify(hash, password)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Cores(1)
	return s
}

// TestWhoHasTheRightPasswordGetsIn: five hundred addresses guess without a pause,
// each in its own way. Whoever has the right password is in within three seconds
// from wherever they come, twenty times of twenty, from the first second on; and
// all the guessers together have not more guesses than one of them had before.
func TestWhoHasTheRightPasswordGetsIn(t *testing.T) {
	race.SkipSlow(t)
	const addresses, logins = 500, 20
	spread := func(i int) string { return fmt.Sprintf("%d.%d.0.9", 11+i%200, i/200) }
	for _, c := range []struct {
		name  string
		guess func(i, n int) (name, from string)
		own   func(i int) string
		most  int64 // guesses that are looked at in a minute; 0: not of one name
	}{
		{"the instructor's name", func(i, _ int) (string, string) { return "teacher", spread(i) }, func(i int) string { return fmt.Sprint("198.18.78.", i) }, 60},
		{"from six addresses", func(i, _ int) (string, string) { return "teacher", fmt.Sprint("192.0.2.", i%6) }, func(i int) string { return fmt.Sprint("198.18.78.", i) }, 60},
		{"from where the owner was before", func(i, _ int) (string, string) {
			return "teacher", []string{"home", "192.0.2.1", "192.0.2.2"}[i%3]
		}, func(i int) string { return fmt.Sprint("198.18.78.", i) }, 100},
		{"from the owner's neighbours", func(i, _ int) (string, string) { return "teacher", fmt.Sprintf("10.0.%d.%d", i/250, i%250) }, func(i int) string { return fmt.Sprint("10.0.1.", 251+i%4) }, 60},
		{"from one customer's networks", func(_, n int) (string, string) { return "teacher", fmt.Sprintf("2001:db8:1:%x::/64", n%0xffff) }, func(i int) string { return fmt.Sprintf("2001:db8:%x:1::/64", 100+i) }, 0},
		{"everybody's names", func(i, n int) (string, string) {
			return []string{"teacher", "user001", "user002", "user003"}[n%4], spread(i)
		}, func(i int) string { return fmt.Sprint("198.18.78.", i) }, 0},
		{"made-up names", func(i, n int) (string, string) { return fmt.Sprint("nobody", i, n), spread(i) }, func(i int) string { return fmt.Sprint("198.18.78.", i) }, 0},
		{"made-up names from the same room", func(i, n int) (string, string) { return fmt.Sprint("nobody", i, n), "192.0.2.1" }, func(int) string { return "192.0.2.1" }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hashed, asked atomic.Int64
				s := flooded(t, &hashed)
				if _, err := s.Password(t.Context(), "teacher", "teach-pw", "home"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Hour)
				hashed.Store(0)
				stop := make(chan struct{})
				var all sync.WaitGroup
				for i := range addresses {
					all.Go(func() {
						for n := 0; ; n++ {
							select {
							case <-stop:
								return
							case <-time.After(300 * time.Millisecond): // the network
							}
							name, from := c.guess(i, n)
							_, _ = s.Password(t.Context(), cluster.User(name), fmt.Sprint("guess", i, " ", n), from)
							asked.Add(1)
						}
					})
				}
				time.Sleep(500 * time.Millisecond)
				var worst time.Duration
				for i := range logins {
					if i%4 == 3 && c.most > 0 { // people mistype
						_, _ = s.Password(t.Context(), "teacher", fmt.Sprint("teach-pq", i), c.own(i))
					}
					begin := time.Now()
					id, err := s.Password(t.Context(), "teacher", "teach-pw", c.own(i))
					if took := time.Since(begin); err != nil || !id.Instructor || took > 3*time.Second {
						t.Errorf("sign-in %d: %v after %s", i, err, took)
					} else {
						worst = max(worst, took)
					}
					time.Sleep(1370 * time.Millisecond)
				}
				if c.most > 0 {
					time.Sleep(time.Minute - 28*time.Second)
					if n := hashed.Load() - logins - logins/4; n > c.most {
						t.Errorf("%d guesses were looked at in a minute", n)
					}
				}
				t.Logf("%d guesses asked, %d hashed, the slowest sign-in took %s", asked.Load(), hashed.Load(), worst)
				close(stop)
				all.Wait()
			})
		})
	}
}

// TestGuessesOfANeighbour: a whole class has one address, and one of them guesses
// for another. The other's browser, which has signed in before, has guesses of
// its own.
func TestGuessesOfANeighbour(t *testing.T) {
	w := newShared(t, "user001")
	g := w.gateway(t)
	before := session(t, g, signin.Identity{User: "user001"})
	w.later(30 * 24 * time.Hour) // and has ended since
	for i := range 20 {
		_, _ = g.Password(t.Context(), "user001", fmt.Sprint("guess", i), "class")
	}
	if _, err := g.Password(t.Context(), "user001", "pw-user001", "class"); cluster.CodeOf(err) != cluster.Quota {
		t.Fatalf("the neighbour's guesses are not counted: %v", err)
	}
	if id, err := g.PasswordAgain(t.Context(), "user001", "pw-user001", "class", before); err != nil || id.User != "user001" {
		t.Errorf("the user's own browser: %v", err)
	}
	var last error
	for i := range 20 {
		_, last = g.PasswordAgain(t.Context(), "user001", fmt.Sprint("own guess", i), "class", before)
	}
	if cluster.CodeOf(last) != cluster.Quota {
		t.Errorf("an old session guesses without end: %v", last)
	}
}

// TestManyNamesDoNotMakeGuessesForgotten: counters are bounded, and a flood of
// names must not push out those that count, nor cost a core.
func TestManyNamesDoNotMakeGuessesForgotten(t *testing.T) {
	race.SkipSlow(t)
	var n atomic.Int64
	now := time.Unix(1_000_000, 0)
	s := build(t, newBook(t, "user001"), &n, func() time.Time { return now })
	guess := func(user, pw string) cluster.Code {
		_, err := s.Basic(t.Context(), basic(user, pw), "attacker")
		return cluster.CodeOf(err)
	}
	for i := range 20 {
		guess("user001", fmt.Sprint("guess", i))
	}
	before := n.Load()
	for i := range 11_000 { // more than there are counters
		guess(fmt.Sprint("nobody", i), "x")
	}
	if got := guess("user001", "one more"); got != cluster.Quota || n.Load()-before > 20 {
		t.Errorf("after 11,000 names: %q, %d hashes", got, n.Load()-before)
	}
}

// TestNamesCannotBeToldApart asks the same of a name that exists and of one that does
// not, until the gateway has had enough: each answer is the same, and takes as long.
func TestNamesCannotBeToldApart(t *testing.T) {
	story := func(name string) (out []string) {
		synctest.Test(t, func(t *testing.T) {
			s := flooded(t, new(atomic.Int64))
			for i := range 150 {
				begin := time.Now()
				_, err := s.Password(t.Context(), cluster.User(name), fmt.Sprint("guess", i), fmt.Sprintf("203.0.%d.%d", i/40, i%3))
				out = append(out, fmt.Sprint(cluster.MessageOf(err), " ", time.Since(begin)))
			}
		})
		return out
	}
	there, not := story("user001"), story("nobody")
	for i := range there {
		if there[i] != not[i] {
			t.Fatalf("question %d:\n%s\n%s", i, there[i], not[i])
		}
	}
}
