package seat

import (
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// longest is for how many minutes somebody may allow looks at once.
const longest = 24 * 60

// asksFor is how long a question waits for an answer: later nobody stands there who asked.
const asksFor = time.Hour

// look is who may look, or has looked, into somebody's ComfyUI.
type look struct {
	AskedBy string           `json:"asked_by"` // who asks and has no answer yet, "" = nobody
	Asked   int64            `json:"asked,omitempty"`
	Until   int64            `json:"until"` // they allow it until then, 0 = they do not
	Told    int64            `json:"told"`  // since when the class knows that it may be looked at, 0 = it is asked
	Last    []classroom.Look `json:"last"`  // the newest first
}

func (s *Seats) look(t *classroom.Table, u cluster.User) look {
	l, now := t.Looks(u), s.cfg.Now()
	out := look{Told: t.Told(), Last: []classroom.Look{}}
	if l.Until > now.UnixMilli() {
		out.Until = l.Until
	}
	if l.Asked > now.Add(-asksFor).UnixMilli() && out.Told == 0 {
		out.AskedBy, out.Asked = s.cfg.Called(l.By), l.Asked
	}
	for i := range l.Last {
		one := l.Last[len(l.Last)-1-i]
		one.Actor = s.cfg.Called(one.Actor)
		out.Last = append(out.Last, one)
	}
	return out
}

// allow notes for how many minutes the instructor may look into the caller's ComfyUI. 0 is
// no, and ends looks that go on.
func (s *Seats) allow(c *web.Call, minutes int64) error {
	if minutes < 0 || minutes > longest {
		return cluster.Errorf(cluster.Invalid, "Enter a duration of up to %d minutes, or 0 to decline access.", longest)
	}
	if !s.cfg.Quotas.Of(c.User).Log(entry) {
		return cluster.Errorf(cluster.Quota, "Too many changes in a short time. Wait a minute and try again.")
	}
	answer := &classroom.AllowLook{User: c.User, Until: s.cfg.Now().Add(time.Duration(minutes) * time.Minute).UnixMilli()}
	if minutes == 0 {
		s.cfg.Classroom(func(t *classroom.Table) { answer = t.Looks(c.User).Deny() })
	}
	_, err := web.Commit(c, s.cfg.Propose, answer)
	return err
}

// Look is POST /workshop/look: minutes. It answers with how things stand then.
func (s *Seats) Look(c *web.Call) {
	var said struct {
		Minutes int64 `json:"minutes"`
	}
	if !c.Read(&said) {
		return
	}
	if err := s.allow(c, said.Minutes); err != nil {
		c.Fail(err)
		return
	}
	s.Class(c)
}
