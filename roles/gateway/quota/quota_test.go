package quota

import (
	"bytes"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// newBook allows each user 100 bytes, and 1,000 replaced bytes.
func newBook() (book *Book, advance func(time.Duration)) {
	now, tables := time.Unix(1e9, 0), state.New(slog.New(slog.DiscardHandler))
	return New(Config{
		Files: tables.Files, Catalogue: tables.Catalogue, MaxReplaced: 1000, Now: func() time.Time { return now },
		Room: func(_ cluster.User, n int64) error {
			if n > 100 {
				return cluster.Errorf(cluster.Quota, "full")
			}
			return nil
		},
	}), func(d time.Duration) { now = now.Add(d) }
}

func TestUnfinishedUploadsShareTheirOwnersQuota(t *testing.T) {
	book, _ := newBook()
	upload := func(user cluster.User, want cluster.Code) *Arrival {
		t.Helper()
		arrival := book.Of(user).Arrive(bytes.NewReader(make([]byte, 60)), func() error { return nil })
		if _, err := io.ReadAll(arrival); cluster.CodeOf(err) != want {
			t.Errorf("%s: got %v, want code %q", user, err, want)
		}
		return arrival
	}
	first := upload("ann", "")
	upload("ann", cluster.Quota).Entered()
	upload("bob", "")
	first.Entered()
	upload("ann", "")
}

func TestReplacedFilesCountForTwoDays(t *testing.T) {
	book, advance := newBook()
	book.Of("ann").Lately(1000)
	for day, want := range []cluster.Code{cluster.Quota, cluster.Quota, ""} {
		if err := book.Of("ann").Room(1); cluster.CodeOf(err) != want {
			t.Errorf("day %d: got %v, want code %q", day, err, want)
		}
		advance(24 * time.Hour)
	}
}

func TestLogAllowanceRefillsAtAFixedRate(t *testing.T) {
	book, advance := newBook()
	ann := book.Of("ann")
	if !ann.Log(loggedAtOnce) || ann.Log(1) {
		t.Error("the first allowance differs from the burst limit")
	}
	advance(time.Second)
	if !ann.Log(loggedASecond) || ann.Log(1) {
		t.Error("one second did not add exactly one second's allowance")
	}
}
