package listener_test

import (
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/cluster/listener"
)

func TestBorrowingIsBoundedAndStarvesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{All: 80})
		var releases []func()
		borrowAll := func(name string, signedIn bool, want int) {
			t.Helper()
			c, got := r.come(name, "192.0.2.1"), 0
			c.Asked(signedIn)
			for release := c.Borrow(); release != nil && got < 100; release = c.Borrow() {
				releases = append(releases, release)
				got++
			}
			if got != want {
				t.Errorf("%s borrowed %d, want %d", name, got, want)
			}
		}
		borrowAll("anonymous", false, 10)
		borrowAll("another anonymous", false, 0)
		borrowAll("greedy", true, 10)
		for range 6 {
			borrowAll("a user who comes later", true, 8)
		}
		borrowAll("the last with room", true, 2)
		borrowAll("one who is still let in", true, 0)
		for _, release := range releases {
			release()
		}
		borrowAll("after the release", true, 20)
	})
}

func TestIdleConnectionsDoNotBlockASignedInUsersRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, listener.Limits{All: 3})
		dashboard, anonymous := r.come("dashboard", "192.0.2.1"), r.come("anonymous", "192.0.2.2")
		dashboard.Asked(true)
		anonymous.Asked(false)
		r.come("idle", "192.0.2.3")
		if anonymous.Borrow() != nil {
			t.Error("an anonymous client borrowed from a full listener")
		}
		r.want("idle", true)
		if dashboard.Borrow() == nil {
			t.Error("an idle connection blocked the dashboard")
		}
		r.want("idle", false)
		r.want("dashboard anonymous", true)
	})
}
