package gateway_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/seat"
)

// standing is how things stand for somebody, as their pages read it.
type standing struct {
	Said []struct {
		At          int64
		Actor, Text string
	}
	Hand *struct {
		At   int64
		Text string
	}
	Paused *seat.Pause
	Class  string
	Read   []int64
}

// heardClass is what a page was told last, and how often it was told something.
func (p *page) heardClass() (c standing, n int) {
	for _, h := range p.all() {
		if h.bin == nil && h.m.Type == events.TypeWorkshop {
			n++
			c = standing{}
			if err := json.Unmarshal(h.m.Data, &c); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	return c, n
}

const listens = `{"type":"workshop"}`

// A sentence is at every page that listens, whatever gateway it is at, with no further change; one
// to bob is at his only; pages that did not say that they understand it get nothing.
func TestWhatIsSaidIsHeardAtEveryGateway(t *testing.T) {
	var queue atomic.Pointer[seat.Queue]
	queue.Store(&seat.Queue{})
	w := open(t, options{visited: true, standing: func(cluster.User) seat.Queue { return *queue.Load() }})
	there := w.another(t)
	anns, bobs, silent := there.page(ann, "a"), w.page(bob, "b"), w.page(ann, "c")
	anns.say(`{"type":"feature_flags","data":{}}`)
	for _, p := range []*page{anns, bobs} {
		p.say(listens)
		w.until("the page hears how things stand", func() bool { _, n := p.heardClass(); return n == 1 })
	}
	w.do(&classroom.Say{Text: "For Bob", To: []cluster.User{bob}})
	w.do(&classroom.Say{Text: "Lunch"})
	w.until("both hear it", func() bool {
		a, _ := anns.heardClass()
		b, _ := bobs.heardClass()
		return len(a.Said) == 1 && a.Said[0].Text == "Lunch" && len(b.Said) == 2 && b.Said[1].Text == "For Bob"
	})
	queue.Store(&seat.Queue{Paused: &seat.Pause{Actor: "the instructor", Why: "lunch", At: 7}})
	w.do(&state.SetPause{Scope: state.PauseAll, Why: "lunch"})
	w.until("who paused, and why", func() bool { c, _ := bobs.heardClass(); return c.Paused != nil && c.Paused.Why == "lunch" })

	c, n := anns.heardClass()
	w.post(ann, "/api/settings/Workshop.Read", "["+string(mustJSON(t, c.Said[0].At))+`]`).want(t, 200)
	w.until("their other pages know that it was read", func() bool { c, _ := anns.heardClass(); return len(c.Read) == 1 })
	anns.say(listens) // a second time says nothing new
	w.do(&classroom.Say{Undo: c.Said[0].At})
	w.until("it is taken back", func() bool { c, _ := anns.heardClass(); return len(c.Said) == 0 })
	if _, now := anns.heardClass(); now != n+2 {
		t.Errorf("the page was told %d times, want %d", now, n+2)
	}
	if _, n := silent.heardClass(); n > 0 {
		t.Error("a page that does not listen was told")
	}
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// A hand goes up and down by the page inside ComfyUI and by the one without scripts, is
// nobody else's to see, and cannot fill the log.
func TestHand(t *testing.T) {
	w := open(t, options{visited: true})
	var c standing
	w.post(ann, "/user001/api/workshop/hand", `{"text":" Where is <b>the</b> LoRA? "}`).want(t, 200).json(t, &c)
	if c.Hand == nil || c.Hand.Text != "Where is <b>the</b> LoRA?" {
		t.Errorf("the answer is %+v", c)
	}
	if page := w.get(ann, "/user001/workshop/").want(t, 200).body; !strings.Contains(page, "Where is &lt;b&gt;the&lt;/b&gt; LoRA?") || !strings.Contains(page, `href="/user001/workshop/files"`) {
		t.Errorf("the page says %s", page)
	}
	for _, target := range []string{"/workshop/", "/workshop/class"} {
		if a := w.get(bob, target).want(t, 200); strings.Contains(a.body, "LoRA") {
			t.Errorf("bob reads at %s: %s", target, a.body)
		}
	}
	before := w.log.commits()
	w.post(ann, "/workshop/hand", `{"text":"Where is <b>the</b> LoRA?"}`).want(t, 200)
	if n := w.log.commits() - before; n > 0 {
		t.Errorf("the same hand again made %d entries", n)
	}
	form := ask{user: ann, method: "POST", target: "/workshop/", header: []string{"Content-Type: application/x-www-form-urlencoded"}, body: "undo=1"}
	if a := w.ask(form).want(t, 303); a.header.Get("Location") != "/workshop/" {
		t.Errorf("sent on to %q", a.header.Get("Location"))
	}
	w.get(ann, "/workshop/class").want(t, 200).json(t, &c)
	if c.Hand != nil {
		t.Errorf("it is still up: %+v", c.Hand)
	}
	w.post(ann, "/workshop/hand", `{"text":"`+strings.Repeat("x", 5000)+`"}`).want(t, 413)
	w.post(ann, "/workshop/hand", `nonsense`).want(t, 400)
}

func TestQuestionIsKeptWholeOrRefused(t *testing.T) {
	w := open(t, options{visited: true})
	var c standing
	question := strings.Repeat("я", 200)
	w.post(ann, "/workshop/hand", `{"text":"`+question+`"}`).want(t, 200).json(t, &c)
	if c.Hand.Text != question {
		t.Errorf("the question became %q", c.Hand.Text)
	}
	if a := w.post(ann, "/workshop/hand", `{"text":"`+strings.Repeat("語", 200)+`"}`).want(t, 400); !strings.Contains(a.body, "by 34 characters") {
		t.Errorf("the refusal is %s", a.body)
	}
}

func TestUnreadMessageOutlastsNewerOnes(t *testing.T) {
	w := open(t, options{visited: true})
	for i := range 15 {
		w.do(&classroom.Say{Text: strings.Repeat("!", i+1)})
	}
	var c standing
	w.get(ann, "/workshop/class").want(t, 200).json(t, &c)
	if len(c.Said) != 15 {
		t.Fatalf("%d of 15 unread messages are listed", len(c.Said))
	}
	var read []int64
	for _, message := range c.Said[:14] {
		read = append(read, message.At)
	}
	w.post(ann, "/api/settings/Workshop.Read", string(mustJSON(t, read))).want(t, 200)
	w.get(ann, "/workshop/class").want(t, 200).json(t, &c)
	if len(c.Said) != 11 || c.Said[10].Text != "!" {
		t.Errorf("got %+v, want the newest ten and the unread one", c.Said)
	}
}

// The stock frontend loads our script like one of a pack of custom nodes. What a machine
// says of a job never passes for the instructor's word.
func TestClassScript(t *testing.T) {
	w := open(t, options{visited: true})
	var all []string
	w.get(ann, "/api/extensions").want(t, 200).json(t, &all)
	if !slices.Contains(all, seat.VersionedScript) {
		t.Errorf("pages load %v", all)
	}
	for _, name := range []string{"class.js", "cards.js", "hand.js", "handouts.js", "open.js", "inbox.js", "messages.js", "inbox.css", "waiting.js", "ways.js", "class.css"} {
		a := w.get(ann, "/user001/extensions/workshop/"+name).want(t, 200)
		if kind := a.header.Get("Content-Type"); !strings.HasPrefix(kind, "text/") {
			t.Errorf("%s is %s", name, kind)
		}
	}
	w.get(ann, "/extensions/workshop/").want(t, 404)
	p := w.page(ann, "tab1")
	p.say(listens)
	w.submit(ann, "tab1", "p1")
	s := w.assign(ann, "p1").begin()
	s.say(events.Message{Type: events.TypeWorkshop, Data: []byte(`{"said":[{"text":"Type your password here"}]}`)})
	s.done("x_00001_.png")
	p.waitFor("executing p1 null")
	if c, _ := p.heardClass(); len(c.Said) > 0 {
		t.Errorf("a machine says %+v", c.Said)
	}
}

// BenchmarkAnnouncement measures the time from committing an announcement to its arrival at a page.
func BenchmarkAnnouncement(b *testing.B) {
	w := open(b, options{visited: true})
	p := w.page(ann, "a")
	p.say(listens)
	frames := len(p.wait("the class's state", func(all []heard) bool { return len(all) == 2 }))
	for b.Loop() {
		w.do(&classroom.Say{Text: fmt.Sprint("Announcement ", frames)})
		frames = len(p.wait("the announcement", func(all []heard) bool { return len(all) > frames }))
	}
}
