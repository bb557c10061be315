package seat_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

type panel struct {
	Said []struct{ Text string }
	Hand *struct{ Text string }
	Look struct{ Until int64 }
}

func newSeats(w *handlertest.Workshop, now func() time.Time) *seat.Seats {
	return seat.New(seat.Config{
		Classroom: w.Tables.Classroom, Files: w.Tables.Files, Propose: w.Propose, Quotas: w.Quotas, Now: now,
		Handouts: func(cluster.User) []userdata.Handout { return nil },
	})
}

func TestAnnouncementsReachOnlyTheirRecipientsAndExpire(t *testing.T) {
	w := handlertest.New(t)
	w.Commit(&classroom.Say{Text: "everyone"}, &classroom.Say{Text: "private", To: []cluster.User{"ann"}})
	for _, tt := range []struct {
		user cluster.User
		age  time.Duration
		want string
	}{{"ann", 0, "[{private} {everyone}]"}, {"bob", 11 * time.Hour, "[{everyone}]"}, {"ann", 13 * time.Hour, "[]"}} {
		message := newSeats(w, func() time.Time { return time.Now().Add(tt.age) }).Message(tt.user)
		if got := fmt.Sprint(handlertest.Decode[panel](t, string(message)).Said); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

func TestRaisedHandIsCommittedOnceAndShownAsText(t *testing.T) {
	w := handlertest.New(t)
	s := newSeats(w, time.Now)
	before, _ := w.Tables.Applied()
	for range 3 {
		handlertest.NewRequest(t, "ann", "POST /workshop/hand", `{"text":"<b>help"}`).Serve(s.Hand, 200)
	}
	if after, _ := w.Tables.Applied(); after != before+1 {
		t.Errorf("%d commits", after-before)
	}
	if page := handlertest.NewRequest(t, "ann", "GET /workshop/", "").Serve(s.Page, 200); !strings.Contains(page, "&lt;b&gt;help") {
		t.Error("the page lacks the escaped text")
	}
	handlertest.NewRequest(t, "ann", "POST /workshop/", "undo=1").Serve(s.Answer, 303)
	if handlertest.Decode[panel](t, string(s.Message("ann"))).Hand != nil {
		t.Error("the form did not lower the hand")
	}
}

func TestAccessLastsAtMostADay(t *testing.T) {
	now := time.Now()
	s, tomorrow := newSeats(handlertest.New(t), func() time.Time { return now }), now.Add(24*time.Hour).UnixMilli()
	for _, step := range []struct {
		minutes, status int
		until           int64
	}{{1441, 400, 0}, {1440, 200, tomorrow}, {-1, 400, tomorrow}, {0, 200, 0}} {
		handlertest.NewRequest(t, "ann", "POST /workshop/look", fmt.Sprintf(`{"minutes":%d}`, step.minutes)).Serve(s.Look, step.status)
		if got := handlertest.Decode[panel](t, string(s.Message("ann"))).Look.Until; got != step.until {
			t.Errorf("%+v: allowed until %d", step, got)
		}
	}
}
