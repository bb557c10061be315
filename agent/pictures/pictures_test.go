package pictures_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/internal/review"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/pictures"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/picture"
	"github.com/ahelme/comfyume/ui"
)

func TestMain(m *testing.M) {
	picture.Main()
	os.Exit(m.Run())
}

// shop is a workshop of real nodes on a network in memory, in virtual time: two gateways,
// one node that only queues, and a machine that only runs jobs.
type shop struct {
	*testing.T
	nodes map[string]*node.Node
	rooms map[string]ui.Room
}

func inVirtualTime(t *testing.T, f func(s *shop)) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := &shop{T: t, nodes: map[string]*node.Node{}, rooms: map[string]ui.Room{}}
		for _, one := range [][2]string{{"a", "queue,gateway"}, {"b", "queue,gateway"}, {"q", "queue"}, {"g", "gpu"}} {
			s.start(c, one[0], one[1])
		}
		s.until("the workshop is whole", time.Minute, func() bool {
			st := s.nodes["a"].Core.Raft.Status()
			return st.Leader != "" && len(st.Servers) == 3 && len(s.nodes["a"].Core.Scheduler.Workers()) == 0 && s.nodes["g"].Lineage().Cluster != ""
		})
		s.do(&state.SetLevel{Level: state.Level}, &people.Put{Name: "ann", Hash: "h"}, &people.Put{Name: "bob", Hash: "h"}, &people.Put{Name: "eve", Hash: "h"})
		time.Sleep(3 * time.Second) // by then every link is up
		f(s)
	})
}

func (s *shop) start(c *nodetest.Cluster, name, roles string) {
	var p *pictures.Pictures
	n := c.Start(name, roles, func(n *node.Node) {
		p = pictures.New(n)
		p.Shared = review.New(n, "admin")
		s.nodes[name], s.rooms[name] = n, p.Room()
		maps.Copy(s.rooms[name], p.Shared.Operations().Room())
	})
	if strings.Contains(roles, "gateway") {
		n.Hear(p.Hear)
		n.Listening()
	}
}

func (s *shop) until(what string, within time.Duration, is func() bool) {
	s.Helper()
	for begin := time.Now(); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Since(begin) > within {
			s.Fatalf("after %s it is still not so that %s", within, what)
		}
	}
}

// do commits what people ask for.
func (s *shop) do(cmds ...cluster.Command) {
	s.Helper()
	for _, c := range cmds {
		if err := cluster.Commit(s.Context(), s.nodes["a"].Core.Propose.As("admin"), c); err != nil {
			s.Fatalf("%T: %v", c, err)
		}
	}
}

// job is one that the machine g runs.
type job struct {
	s       *shop
	renewed time.Time
	index   uint64 // of its start
	jobs.Assignment
}

func (s *shop) run(u cluster.User, prompt string) *job {
	s.Helper()
	if _, err := s.nodes["a"].Core.Scheduler.Admit().Propose(s.Context(), &jobs.Submit{ID: jobs.ID{User: u, Prompt: prompt}, BodyHash: prompt, Body: []byte("body"), Title: "Rain"}); err != nil {
		s.Fatal(err)
	}
	j := &job{s: s}
	s.until("the job is assigned", time.Minute, func() bool {
		var err error
		j.Assignment, err = s.nodes["g"].Work().Claim(s.Context(), jobs.Claim{Worker: cluster.WorkerID(fmt.Sprint("g/", len(prompt)%30)), Node: "id-g"})
		return err == nil && j.Row.ID.Prompt == prompt
	})
	var err error
	if j.index, err = s.nodes["g"].Work().Started(s.Context(), j.Lease); err != nil {
		s.Fatal(err)
	}
	return j
}

// show has the job say a preview, as its ComfyUI would.
func (j *job) show(picture []byte) {
	if time.Since(j.renewed) > time.Second {
		j.renewed = time.Now()
		if _, err := j.s.nodes["g"].Work().Renew(j.s.Context(), j.Lease); err != nil {
			j.s.Fatal(err)
		}
	}
	f := events.NewPreviewMetadata(events.PreviewMeta{PromptID: j.Lease.Job.Prompt}, picture)
	j.s.nodes["g"].Links.Publish(jobs.Event{Job: j.Lease.Job, Epoch: j.Lease.Epoch, Type: "preview", Binary: f.Raw, Index: j.index, Droppable: true})
}

// end stores what the job has made, and ends it well. The first file stands for it.
func (j *job) end(area files.Area, made map[string][]byte) {
	j.s.Helper()
	var out []files.NewOutput
	for _, name := range slices.Sorted(maps.Keys(made)) {
		ref, size, err := j.s.nodes["a"].Blobs.Put(j.s.Context(), bytes.NewReader(made[name]), -1)
		if err != nil {
			j.s.Fatal(err)
		}
		out = append(out, files.NewOutput{Item: name, Area: area, Name: name, Ref: ref, Size: size})
	}
	j.s.nodes["g"].Links.Flush(j.s.Context()) // as a worker does before it says that a job has ended
	work := j.s.nodes["g"].Work()
	places, _, err := work.Outputs(j.s.Context(), j.Lease, out)
	if err != nil {
		j.s.Fatal(err)
	}
	preview, err := json.Marshal(places[0])
	if err == nil {
		err = work.GpuDone(j.s.Context(), j.Lease)
	}
	if err == nil {
		err = work.Finish(j.s.Context(), jobs.Finish{Lease: j.Lease, State: jobs.Done, History: out[0].Ref, Outputs: int64(len(out)), Preview: preview})
	}
	if err != nil {
		j.s.Fatal(err)
	}
}

// drawn is a picture like no other, of about so many bytes.
func drawn(size int) []byte {
	side := 1
	for side*side*3 < size {
		side++
	}
	img := image.NewNRGBA(image.Rect(0, 0, side, side))
	for i := range img.Pix {
		img.Pix[i] = byte(rand.Uint32() | uint32(i%4/3*255)) //nolint:gosec // noise
	}
	img.SetNRGBA(0, 0, color.NRGBA{byte(size), 0, 0, 255})
	var out bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.NoCompression} // noise does not compress
	if err := encoder.Encode(&out, img); err != nil {
		panic(err)
	}
	return out.Bytes()
}

// shot is a picture as a page has it.
type shot struct {
	User    string `json:"user"`
	Kind    string `json:"kind"`
	Prompt  string `json:"prompt_id"`
	At      int64  `json:"at"`
	Picture []byte
	Begun   time.Time // when the first of its bytes was written
	Here    time.Time
}

// page reads the stream over a line of so many bytes a second, 0 = any.
type page struct {
	rate int
	head http.Header

	mu    sync.Mutex
	code  int
	raw   []byte
	begun time.Time
	shots []shot
}

func (p *page) Header() http.Header  { return p.head }
func (p *page) WriteHeader(code int) { p.mu.Lock(); defer p.mu.Unlock(); p.code = code }
func (p *page) Flush()               {}

func (p *page) Write(b []byte) (int, error) {
	begun := time.Now()
	if p.rate > 0 {
		time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(p.rate))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.raw) == 0 {
		p.begun = begun
	}
	p.raw = append(p.raw, b...)
	for {
		head, rest, ok := cut(p.raw)
		picture, rest, whole := cut(rest)
		if !ok || !whole {
			return len(b), nil
		}
		s := shot{Picture: bytes.Clone(picture), Begun: p.begun, Here: time.Now()}
		if err := json.Unmarshal(head, &s); err != nil {
			return 0, err
		}
		if p.raw = rest; s.User != "" {
			p.shots = append(p.shots, s)
		}
	}
}

func cut(b []byte) (part, rest []byte, ok bool) {
	if len(b) < 4 || len(b)-4 < int(binary.BigEndian.Uint32(b)) {
		return nil, nil, false
	}
	n := 4 + int(binary.BigEndian.Uint32(b))
	return b[4:n], b[n:], true
}

// of is what the page has of somebody, in order.
func (p *page) of(u string) (out []shot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.shots {
		if s.User == u {
			out = append(out, s)
		}
	}
	return out
}

// open opens a dashboard on a node until the returned function is called.
func (s *shop) open(at string, rate int) (*page, func()) {
	p := &page{rate: rate, head: http.Header{}, code: http.StatusOK}
	ctx, cancel := context.WithCancel(cluster.ActedBy(context.Background(), "admin"))
	var wg sync.WaitGroup
	wg.Go(func() {
		s.rooms[at]["GET /api/pictures"](p, httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/pictures", http.NoBody))
	})
	return p, func() { cancel(); wg.Wait() }
}

// ask asks a node for something else than the stream.
func (s *shop) ask(at, actor, what string, query url.Values, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(cluster.ActedBy(context.Background(), actor), http.MethodGet, "/api/"+what+"?"+query.Encode(), http.NoBody)
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	s.rooms[at]["GET /api/"+what](w, r)
	return w
}

// TestEveryDashboardShowsTheSame: a job runs on one machine, and dashboards on two
// gateways and on a node without one show it, then what came of it. A machine that only
// runs jobs shows nothing.
func TestEveryDashboardShowsTheSame(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		early := s.run("bob", "before")
		early.show(drawn(100))
		j := s.run("ann", "rain")
		pages := map[string]*page{}
		for _, at := range []string{"a", "b", "q"} {
			p, leave := s.open(at, 0)
			defer leave()
			pages[at] = p
		}
		var last []byte
		for range 50 {
			last = drawn(3000)
			j.show(last)
			time.Sleep(100 * time.Millisecond)
		}
		large := drawn(300_000)
		time.Sleep(1500 * time.Millisecond)
		j.end(files.Output, map[string][]byte{"ComfyUI_00007_.png": large})
		time.Sleep(2 * time.Second)
		for at, p := range pages {
			got := p.of("ann")
			if n := len(got); n < 6 || n > 8 {
				t.Errorf("%s: %d pictures in 5 s of previews, a pause and a result", at, n)
				continue
			}
			for i, g := range got[:len(got)-1] {
				if g.Kind != "preview" || g.Prompt != "rain" || g.Here.Sub(time.UnixMilli(g.At)) > 1100*time.Millisecond {
					t.Errorf("%s: picture %d is a %s of %s, %s old", at, i, g.Kind, g.Prompt, g.Here.Sub(time.UnixMilli(g.At)))
				}
				if next := got[i+1].Here.Sub(g.Here); next < 800*time.Millisecond || next > 2*time.Second {
					t.Errorf("%s: picture %d is followed by the next after %s", at, i, next)
				}
			}
			if before := got[len(got)-2]; !bytes.Equal(before.Picture, last) {
				t.Errorf("%s: the last preview did not come", at)
			}
			if end := got[len(got)-1]; end.Kind != "result" || http.DetectContentType(end.Picture) != "image/jpeg" || len(end.Picture) > len(large)/2 {
				t.Errorf("%s: at the end there is a %s of %d bytes", at, end.Kind, len(end.Picture))
			}
			if other := p.of("bob"); len(other) != 1 || other[0].Prompt != "before" {
				t.Errorf("%s: of bob, who has shown one picture before, it has %d", at, len(other))
			}
		}
		if p, leave := s.open("g", 0); true {
			time.Sleep(2 * time.Second)
			if leave(); p.code != http.StatusForbidden || len(p.shots) > 0 {
				t.Errorf("the machine that runs jobs answers %d and shows %d pictures", p.code, len(p.shots))
			}
		}
	})
}

// TestASlowPageIsShownFewerPicturesAndNoneThatIsOld: over a line that carries one
// picture a second for three people, what is begun is what is newest then.
func TestASlowPageIsShownFewerPicturesAndNoneThatIsOld(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		all := []*job{s.run("ann", "1"), s.run("bob", "22"), s.run("eve", "333")}
		p, leave := s.open("a", 5000)
		defer leave()
		for range 75 {
			for _, j := range all {
				j.show(drawn(5000))
			}
			time.Sleep(200 * time.Millisecond)
		}
		for _, u := range []string{"ann", "bob", "eve"} {
			got := p.of(u)
			if len(got) < 3 || len(got) > 6 {
				t.Errorf("%s: %d pictures in 15 s", u, len(got))
			}
			for _, g := range got {
				if old := g.Begun.Sub(time.UnixMilli(g.At)); old > 300*time.Millisecond {
					t.Errorf("%s: a picture was %s old when it was sent", u, old)
				}
			}
		}
	})
}

// TestWhatIsGoneIsTakenAway: a video is seen as its job showed it last, what its owner
// removes is not seen any more.
func TestWhatIsGoneIsTakenAway(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		j := s.run("ann", "film")
		still := drawn(500)
		j.show(still)
		j.end(files.Output, map[string][]byte{"film_00001_.mp4": []byte("a film")})
		p, leave := s.open("b", 0)
		defer leave()
		last := func() shot { all := p.of("ann"); return append([]shot{{}}, all...)[len(all)] }
		s.until("the video is seen", 2*time.Second, func() bool { return last().Kind == "result" })
		if !bytes.Equal(last().Picture, still) {
			t.Errorf("it is seen as %d bytes", len(last().Picture))
		}
		s.do(&jobs.Forget{User: "ann", All: true})
		s.until("it is gone", 2*time.Second, func() bool { return last().Kind == "" })
		if n := len(last().Picture); n > 0 {
			t.Errorf("in its place there are %d bytes", n)
		}
	})
}

// TestResultsAreShownToWhoIsNamedForIt: what jobs have made, on any node, as files that can
// do nothing; who looks stands in the audit once an hour, and its owner sees it.
func TestResultsAreShownToWhoIsNamedForIt(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		s.run("ann", "seen").end(files.Temp, map[string][]byte{"only shown_00001_.png": drawn(200)})
		time.Sleep(time.Second)
		large := drawn(400_000)
		s.run("ann", "saved").end(files.Output, map[string][]byte{"a_00001_.png": large, "b.html": []byte("<script>alert(1)</script>"), "c ü.wav": []byte("sound")})
		for _, at := range []string{"a", "q"} {
			time.Sleep(time.Second) // what is noted on one node is known on the other
			w := s.ask(at, "admin", "results", url.Values{"of": {"ann"}})
			var got []pictures.Result
			if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got) != 2 || len(got[0].Files) != 3 || len(got[1].Files) != 1 {
				t.Fatalf("%s answers %d %s, %v", at, w.Code, w.Body, err)
			}
			if g := got[0]; g.Prompt != "saved" || g.Title != "Rain" || g.Ended == 0 || g.Files[0].Kind != "image" || g.Files[1].Kind != "other" || g.Files[2].Kind != "audio" || got[1].Prompt != "seen" {
				t.Errorf("%s: %+v", at, got)
			}
			id := func(i int) url.Values { return url.Values{"id": {got[0].Files[i].ID}} }
			if w := s.ask(at, "admin", "result", id(0), "Range", "bytes=10-19"); w.Code != http.StatusPartialContent || !bytes.Equal(w.Body.Bytes(), large[10:20]) {
				t.Errorf("%s: a part of a file: %d, %d bytes", at, w.Code, w.Body.Len())
			}
			if w := s.ask(at, "admin", "result", id(1)); !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "sandbox; default-src 'none'") || !strings.HasPrefix(w.Header().Get("Content-Disposition"), "attachment") || w.Header().Get("Content-Type") != "application/octet-stream" {
				t.Errorf("%s: a page that somebody made comes with %v", at, w.Header())
			}
			small := id(0)
			small.Set("w", "64")
			if c, kind, err := image.DecodeConfig(s.ask(at, "admin", "result", small).Body); err != nil || kind != "jpeg" || c.Width != 64 {
				t.Errorf("%s: a small picture is a %s of %d pixels, %v", at, kind, c.Width, err)
			}
		}
		if w := s.ask("a", "admin", "results", url.Values{"of": {"ANN"}}); !strings.Contains(w.Body.String(), "saved") {
			t.Errorf("results of ANN: %d %s", w.Code, w.Body)
		}
		if w := s.ask("g", "admin", "results", url.Values{"of": {"ann"}}); w.Code != http.StatusForbidden {
			t.Errorf("the machine that runs jobs answers %d", w.Code)
		}
		for _, id := range []string{"ann/output//none.png", "ann", "", "ann/output/../../etc/passwd"} {
			if w := s.ask("a", "admin", "result", url.Values{"id": {id}}); w.Code != http.StatusNotFound {
				t.Errorf("%q: %d", id, w.Code)
			}
		}
		s.ask("b", "tailnet/max", "results", url.Values{"of": {"ann"}})
		s.ask("b", "ann", "results", url.Values{"of": {"ann"}})
		noted := 0
		for _, a := range s.nodes["a"].Core.Machine.Audits(100) {
			if a.What == "viewed ann's results" {
				noted++
			}
		}
		var seen []classroom.Look
		s.nodes["a"].Core.Machine.Classroom(func(t *classroom.Table) { seen = t.Looks("ann").Last })
		if noted != 2 || len(seen) != 2 || !seen[0].Results {
			t.Errorf("two have looked: %d lines, and ann sees %+v", noted, seen)
		}
	})
}
