package seat

import (
	"fmt"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/valyala/fasthttp"
)

// MaxHand bounds what comes with a hand, in bytes.
const MaxHand = 4 << 10

// entry is about what one change of a hand takes in the log, in bytes.
const entry = 4 << 10

// raise puts the caller's hand up, or down with undo.
func (s *Seats) raise(c *web.Call, text string, undo bool) error {
	text = cluster.Plain(text, len(text))
	if err := cluster.CheckLength("question", text, classroom.MaxText); err != nil {
		return err
	}
	same := false
	s.cfg.Classroom(func(t *classroom.Table) { h, up := t.Hand(c.User); same = undo && !up || !undo && up && h.Text == text })
	if same {
		return nil
	}
	if !s.cfg.Quotas.Of(c.User).Log(entry) {
		return cluster.Errorf(cluster.Quota, "Too many changes in a short time. Wait a minute and try again.")
	}
	_, err := web.Commit(c, s.cfg.Propose, &classroom.RaiseHand{User: c.User, Text: text, Undo: undo})
	return err
}

// Hand is POST /workshop/hand: text, or undo. It answers with how things stand then.
func (s *Seats) Hand(c *web.Call) {
	var asked struct {
		Text string `json:"text"`
		Undo bool   `json:"undo"`
	}
	if !c.Read(&asked) {
		return
	}
	if err := s.raise(c, asked.Text, asked.Undo); err != nil {
		c.Fail(err)
		return
	}
	s.Class(c)
}

// Page is GET /workshop/: the Workspace access page, which also works without scripts.
func (s *Seats) Page(c *web.Call) {
	n := s.of(c.User)
	type line struct{ Ago, Actor, Text string }
	var lines []line
	for _, one := range n.Said {
		lines = append(lines, line{s.ago(one.At), one.Actor, one.Text})
	}
	var looks []line
	for _, one := range n.Look.Last {
		looks = append(looks, line{s.ago(one.At), one.Actor, map[bool]string{true: "your results", false: "your workspace"}[one.Results]})
	}
	content, err := web.Fragment("class", map[string]any{"Now": n, "Said": lines, "Looks": looks, "TimeZone": n.TimeZone, "Home": c.Prefix + "/"})
	if err != nil {
		c.Fail(err)
		return
	}
	accessPage()(c, content)
}

var accessPage = sync.OnceValue(func() func(*web.Call, []byte) { return desk.Filled("access") })

// ago is how long something is ago, as one says it: the browser's clock is not known here.
func (s *Seats) ago(at int64) string {
	switch d := s.cfg.Now().Sub(time.UnixMilli(at)); {
	case d < time.Minute:
		return "just now"
	case d < time.Hour:
		return fmt.Sprintf("%d min ago", int(d.Minutes()))
	default:
		return fmt.Sprintf("%d h ago", int(d.Hours()))
	}
}

// Answer is what the page's form sends.
func (s *Seats) Answer(c *web.Call) {
	form, err := url.ParseQuery(string(c.Body))
	if err != nil {
		c.Fail(cluster.Errorf(cluster.Invalid, "Couldn't process this request. Reload the page and try again."))
		return
	}
	if minutes := form.Get("look"); minutes != "" {
		n, _ := strconv.ParseInt(minutes, 10, 64) // 0 is no
		err = s.allow(c, n)
	} else {
		err = s.raise(c, form.Get("text"), form.Get("undo") != "")
	}
	if err != nil {
		c.Fail(err)
		return
	}
	web.Redirect(c.RequestCtx, c.Prefix+"/workshop/", fasthttp.StatusSeeOther)
}
