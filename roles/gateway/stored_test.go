package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// pour sends a request whose length nobody knows, in pieces, until it is answered or
// all is sent.
func (w *world) pour(user cluster.User, target, kind string, pieces ...string) answer {
	w.t.Helper()
	conn, err := net.Dial("tcp", w.addr)
	if err != nil {
		w.t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(hangTimeout)); err != nil {
		w.t.Fatal(err)
	}
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: workshop.test\r\n%s\r\nTransfer-Encoding: chunked\r\nContent-Type: %s\r\n\r\n", target, authorization(user, "")[0], kind)
	answered := make(chan answer, 1)
	go func() {
		a, _, err := readNext(bufio.NewReader(conn), "POST")
		if err != nil {
			a.body = err.Error()
		}
		answered <- a
	}()
	for _, p := range append(pieces, "") {
		if _, err := fmt.Fprintf(conn, "%x\r\n%s\r\n", len(p), p); err != nil {
			break // it was cut off; the answer says why
		}
	}
	return <-answered
}

// What is refused of an upload is not on the disk a moment later: not its file, when
// what follows it in the form is wrong, and not the part that came before it was too much.
func TestRefusedUploadsLeaveNothing(t *testing.T) {
	const bound = 20 << 20
	w := open(t, options{visited: true, room: func(w *world, u cluster.User, n int64) (err error) {
		w.machine.Files(func(t *files.Table) {
			if used := t.Used(u); used.Total()+n > bound {
				err = used.Over(u, n, bound)
			}
		})
		return err
	}})
	before, err := w.blobs.Usage()
	if err != nil {
		t.Fatal(err)
	}
	file := part{"image", "a.png", "the file"}
	for name, parts := range map[string][]part{
		"a place that is none":     {file, {"type", "", "models"}},
		"a field that is too long": {file, {"x", "", strings.Repeat("x", 70<<10)}},
		"two files":                {file, {"image", "b.png", "another"}},
		"a name that is none":      {{"image", "..", "the file"}},
	} {
		if a := w.upload(ann, "/upload/image", parts...); a.status != 400 {
			t.Errorf("%s: %d %.200s", name, a.status, a.body)
		}
	}
	w.upload(ann, "/upload/mask", file, part{"original_ref", "", `{"filename":"none.png"}`}).want(t, 400)
	body, kind := multipartOf(t, part{"image", "a.png", strings.Repeat("x", 1<<20)})
	if a, err := w.tryAsk(ask{user: ann, method: "POST", target: "/upload/image", header: []string{"Content-Type: " + kind}, body: body[:len(body)/2], length: len(body)}); err == nil && a.status < 400 {
		t.Errorf("one that broke off: %d", a.status)
	}
	head, _, _ := strings.Cut(body, "xxxx")
	pieces := []string{head}
	for range 64 {
		pieces = append(pieces, strings.Repeat("x", 1<<20))
	}
	if a := w.pour(ann, "/upload/image", kind, pieces...); a.status != 429 && a.status != 0 { // the answer may be lost to a reset
		t.Errorf("64 MB of 20, not announced: %d %.200s", a.status, a.body)
	}
	w.until("nothing is left on the disk", func() bool {
		u, err := w.blobs.Usage()
		return err == nil && u == before
	})
	w.upload(ann, "/upload/image", part{"image", "a.png", strings.Repeat("x", 19<<20)}).want(t, 200) // nothing of it counts still
}

// Settings are in the memory of every node that holds the table: one person has so
// many, and reads why one more is not kept. Others keep theirs.
func TestSettingsAreBounded(t *testing.T) {
	w := open(t, options{visited: true})
	refused := answer{}
	for i := range 40 {
		if refused = w.post(ann, "/settings", fmt.Sprintf(`{"k%d":%q}`, i, strings.Repeat("x", 60_000))); refused.status != 200 {
			break
		}
	}
	if p := refused.want(t, 429).problem(t); !strings.Contains(p.Error.Message, "Couldn't save this setting") || !strings.Contains(p.Error.Message, "the limit is 2000 settings (1 MB)") {
		t.Errorf("%q", p.Error.Message)
	}
	before := w.log.commits()
	w.post(ann, "/settings/more", `"`+strings.Repeat("x", 60_000)+`"`).want(t, 429)
	if n := w.log.commits(); n != before {
		t.Error("what is refused was sent to all nodes")
	}
	w.post(ann, "/settings/k0", `"smaller"`).want(t, 200)
	w.post(bob, "/settings/k0", `"`+strings.Repeat("x", 60_000)+`"`).want(t, 200)
	var many []string
	for i := range files.MaxSettings + 1 {
		many = append(many, fmt.Sprintf(`"k%d":1`, i))
	}
	w.post(bob, "/settings", "{"+strings.Join(many, ",")+"}").want(t, 429)
}

// Requests of one person hold so much memory at once. One more is refused while it
// comes, and let in when another has ended.
func TestBodiesInMemoryAreBounded(t *testing.T) {
	w := open(t, options{visited: true, maxBody: 4 << 20}) // two of them
	half := strings.Repeat("x", 3<<20)
	var open []net.Conn
	hang := func() { // a request that goes no further
		conn, err := net.Dial("tcp", w.addr)
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, conn)
		fmt.Fprintf(conn, "POST /userdata/a.json HTTP/1.1\r\nHost: workshop.test\r\n%s\r\nContent-Length: %d\r\n\r\n", authorization(ann, "")[0], 4<<20)
		if _, err := io.WriteString(conn, half); err != nil {
			t.Fatal(err)
		}
	}
	shut := func() {
		for _, conn := range open {
			_ = conn.Close()
		}
	}
	defer shut()
	hang()
	hang()
	w.until("both bodies are in memory", func() bool { return w.gw.HeldBy(ann) == int64(2*len(half)) })
	if a := w.pour(ann, "/userdata/b.json", "application/json", half).want(t, 429); !strings.Contains(a.body, "You have too many large requests") {
		t.Errorf("the third request was refused with %q", a.body)
	}
	w.post(bob, "/userdata/b.json", half).want(t, 200)
	shut()
	w.until("the memory is released", func() bool { return w.gw.HeldBy(ann) == 0 })
	w.post(ann, "/userdata/b.json", half).want(t, 200)
}

// What is replaced lies on the disk for a day. Somebody who does nothing but replace
// large files is held up, and can still save a workflow.
func TestReplacingWithoutEndIsBounded(t *testing.T) {
	w := open(t, options{visited: true, maxReplaced: 3 << 20})
	save := func(i int) answer {
		return w.post(ann, "/userdata/large.json", fmt.Sprint(i)+strings.Repeat("x", 1<<20))
	}
	n := 0
	for n < 20 && save(n).status == 200 {
		n++
	}
	if n < 3 || n > 4 {
		t.Errorf("%d documents of 1 MB were stored for one, with 3 MB to replace", n)
	}
	if p := save(0).want(t, 429).problem(t); !strings.Contains(p.Error.Message, "try again in a day or two") {
		t.Errorf("%q", p.Error.Message)
	}
	w.upload(ann, "/upload/image", part{"image", "a.png", strings.Repeat("x", 1<<20)}).want(t, 429)
	w.post(ann, "/userdata/workflows%2Fsmall.json", `{}`).want(t, 200)
	w.upload(bob, "/upload/image", part{"image", "a.png", strings.Repeat("x", 1<<20)}).want(t, 200)
}

// A setting that is written without end costs every node's disk as much as many. It is
// held up, and a minute later it can be changed again; documents go on, by way of files.
func TestChangingWithoutEndIsBounded(t *testing.T) {
	var later atomic.Int64 // the gateway's clock stands still: a slow machine allows no more
	begun := time.Now()
	w := open(t, options{visited: true, now: func() time.Time { return begun.Add(time.Duration(later.Load())) }})
	large := `"` + strings.Repeat("x", 250_000) + `"`
	n := 0
	for n < 200 && w.post(ann, "/settings/k", large).status == 200 {
		n++
	}
	if n < 60 || n > 80 {
		t.Errorf("%d changes of 250 kB went through at once, want some 67", n)
	}
	if p := w.post(ann, "/settings/k", large).want(t, 429).problem(t); !strings.Contains(p.Error.Message, "Wait a minute") {
		t.Errorf("%q", p.Error.Message)
	}
	w.post(ann, "/userdata/workflows%2Fa.json", large).want(t, 200)
	if a := w.get(ann, "/userdata/workflows%2Fa.json").want(t, 200); a.body != large {
		t.Errorf("the document has %d bytes", len(a.body))
	}
	w.post(bob, "/settings/k", large).want(t, 200)
	later.Store(int64(time.Minute))
	w.post(ann, "/settings/k", large).want(t, 200)
}
