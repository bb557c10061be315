package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// crowd is a class in which one take in ten is shared with everyone and has five comments.
type crowd struct {
	*world
	users   []cluster.User
	share   int64 // of users[0]
	markers int
}

func openCrowd(t testing.TB, size, takesEach int) *crowd {
	t.Helper()
	c := &crowd{world: open(t, options{visited: true})}
	c.do(&state.SetLevel{Level: state.Level})
	for i := range size {
		u := cluster.User(fmt.Sprintf("student%03d", i))
		c.do(&people.Put{Name: u, Hash: hashOf(right + " of " + string(u))})
		c.users = append(c.users, u)
	}
	ref := c.put([]byte("clip"))
	for i, u := range c.users {
		for n := range takesEach {
			f := files.File{Place: files.Place{Area: files.Output, Name: fmt.Sprintf("clip_%05d_.mp4", n)}, Ref: ref, Size: int64(3_800_000 + 977*(n+i*takesEach))}
			c.do(&files.Adopt{User: u, Files: []files.File{f}})
			if n%10 != 0 {
				continue
			}
			take := hashOf(fmt.Sprint(u, n))[:16]
			c.do(&sharing.Put{Owner: u, Take: take, File: files.Picked{Place: f.Place, Ref: ref}, Title: fmt.Sprintf("Shot %.6s, take %d", take, n), To: sharing.Audience{Class: true}})
		}
	}
	var shares []sharing.Share
	c.machine.Sharing(func(t *sharing.Table, _ *files.Table) { shares = t.Snapshot().Shares })
	for i, s := range shares {
		for n := range 5 {
			c.do(&sharing.AddComment{Share: s.ID, Author: sharing.Participant(c.users[(i+n)%size]), Text: "Hold this shot a little longer."})
		}
	}
	c.share = shares[0].ID
	return c
}

// The subscriptions of the pages. Cut and the ComfyUI panel make no request that the Film page doesn't.
const (
	onReleasedPage = `{"type":"workshop","data":{"all":true}}`
	onDesk         = `{"type":"workshop","data":{"all":true,"shares":"mine"}}`
	onShared       = `{"type":"workshop","data":{"all":false,"shares":"all"}}`
)

// shareTab reacts to socket messages as messages.js, page-inbox.js, desk.js and shared.js do, and counts bytes.
type shareTab struct {
	*page
	user     cluster.User
	released bool // reloads every share, uncompressed
	http     net.Conn
	handled  int // messages

	own, version string // of their own shares, and of all
	bytes        int
}

// Read counts the bytes of responses.
func (p *shareTab) Read(b []byte) (int, error) {
	n, err := p.http.Read(b)
	p.bytes += n
	return n, err
}

func (p *shareTab) request(method, path, body string) answer {
	p.t.Helper()
	header := []string{
		"User-Agent: Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
		"Accept: */*", "Accept-Language: en-AU,en;q=0.9", "Referer: http://workshop.test/" + string(p.user) + "/workshop/shared",
	}
	if !p.released {
		header = append(header, "Accept-Encoding: gzip, deflate, br, zstd")
	}
	n, err := io.WriteString(p.http, ask{user: p.user, method: method, target: "/" + string(p.user) + "/workshop/" + path, header: header, body: body}.wire(false))
	if p.bytes += n; err != nil {
		p.t.Fatal(err)
	}
	a, _, err := readNext(bufio.NewReader(p), method)
	if err != nil {
		p.t.Fatal(err)
	}
	return a.want(p.t, 200)
}

// next waits for the next message. It reports false, without reacting, for one that contains marker.
func (p *shareTab) next(marker string) bool {
	p.t.Helper()
	m := p.wait("a message", func(all []heard) bool { return len(all) > p.handled })[p.handled].m
	p.handled++
	if marker != "" && strings.Contains(string(m.Data), marker) {
		return false
	}
	const frameHeader = 4
	p.bytes += len(m.Encode()) + frameHeader
	var data struct {
		Version string
		All     string `json:"shares_version"`
		Own     string `json:"my_shares_version"`
	}
	if err := m.Decode(&data); err != nil {
		p.t.Fatal(err)
	}
	switch m.Type {
	case "workshop_shares":
		var list struct{ Version string }
		p.request("GET", "shared?since="+p.version, "").json(p.t, &list)
		if p.version = list.Version; p.version != data.Version {
			p.t.Errorf("%s was told version %q and got %q", p.user, data.Version, p.version)
		}
	case events.TypeWorkshop:
		p.request("GET", "queue", "")
		if p.released && data.All != p.version {
			p.request("GET", "shared", "")
			p.version = data.All
		} else if !p.released && data.Own != p.own {
			p.request("GET", "shared?mine=1", "")
			p.own = data.Own
		}
	}
	return true
}

func processCPU(t testing.TB) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// costOfComment opens one page per person, and returns the bytes in both directions and the CPU time,
// including the clients', that one comment causes.
func (c *crowd) costOfComment(subscription string) (bytes int, cpu time.Duration) {
	c.t.Helper()
	var tabs []*shareTab
	for _, u := range c.users {
		conn, err := net.Dial("tcp", c.addr)
		if err != nil {
			c.t.Fatal(err)
		}
		p := &shareTab{page: c.page(u, "tab"), user: u, released: subscription == onReleasedPage, http: conn, handled: 1}
		p.say(subscription)
		p.next("")
		if subscription == onShared {
			p.next("")
		}
		if err := conn.Close(); err != nil {
			c.t.Fatal(err)
		}
		p.bytes, tabs = 0, append(tabs, p)
	}
	// Each tab reconnects when it is needed, because the gateway closes idle connections.
	connected := func(p *shareTab, do func()) {
		var err error
		if p.http, err = net.Dial("tcp", c.addr); err != nil {
			c.t.Fatal(err)
		}
		defer func() { _ = p.http.Close() }()
		do()
	}

	began := processCPU(c.t)
	connected(tabs[1], func() {
		tabs[1].request("POST", fmt.Sprintf("shared/%d/comments", c.share), `{"text":"Cut earlier.","at_ms":0}`)
	})
	for i, p := range tabs {
		connected(p, func() {
			if subscription != onDesk {
				p.next("")
			}
			if i == 0 && !p.released { // the owner's class state
				p.next("")
			}
		})
	}
	cpu = processCPU(c.t) - began

	// Count unexpected messages too. Once a second announcement arrives, the hub has finished with the comment.
	announce := func(to ...cluster.User) string {
		c.markers++
		text := fmt.Sprintf("Marker %d.", c.markers)
		c.do(&classroom.Say{Text: text, To: to})
		return text
	}
	drain := func(p *shareTab, marker string) {
		connected(p, func() {
			for more := true; more; {
				more = p.next(marker)
			}
		})
	}
	for range 2 {
		drain(tabs[0], announce(c.users[0]))
	}
	marker := announce()
	for _, p := range tabs {
		drain(p, marker)
		bytes += p.bytes
		p.close()
	}
	return bytes, cpu
}

// maxCommentBytesEach is 1 MB for 200 people.
const maxCommentBytesEach = 1_000_000 / 200

func TestOneCommentSendsLittle(t *testing.T) {
	const size = 10
	c := openCrowd(t, size, 30)
	if got, _ := c.costOfComment(onReleasedPage); got <= size*maxCommentBytesEach {
		t.Fatalf("a full reload sends only %d bytes, so the class is too small to show anything", got)
	}
	if got, _ := c.costOfComment(onShared); got > size*maxCommentBytesEach {
		t.Errorf("with everyone on Shared, a comment sends %d bytes, want at most %d", got, size*maxCommentBytesEach)
	}
	if got, _ := c.costOfComment(onDesk); got > 2*maxCommentBytesEach {
		t.Errorf("with everyone on the Film page, a comment sends %d bytes, want at most %d for its author and the owner", got, 2*maxCommentBytesEach)
	}
}

// BenchmarkComment compares one comment among 200 people and 20,000 takes with a full reload by every page.
func BenchmarkComment(b *testing.B) {
	const size = 200
	c := openCrowd(b, size, 100)
	for b.Loop() {
		fullBytes, fullCPU := c.costOfComment(onReleasedPage)
		b.ReportMetric(float64(fullBytes)/1e3, "reload-kB")
		b.ReportMetric(fullCPU.Seconds()*1e3, "reload-cpu-ms")
		for name, subscription := range map[string]string{"desk": onDesk, "shared": onShared} {
			bytes, cpu := c.costOfComment(subscription)
			b.ReportMetric(float64(bytes)/1e3, name+"-kB")
			b.ReportMetric(float64(cpu)/float64(fullCPU), name+"-cpu/reload")
			if bytes >= size*maxCommentBytesEach {
				b.Errorf("%s: one comment sends %d bytes, want under 1 MB", name, bytes)
			}
		}
	}
}
