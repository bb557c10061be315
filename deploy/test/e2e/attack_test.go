//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// toll is what an agent takes of its machine.
type toll struct {
	memory      float64 // MB, with the processes that it has started
	mapped      float64 // MB of it are pages of files, its own program and the log: the machine takes them back when it needs them
	descriptors int
	disk, files float64 // MB of the state folder; of them the files that people keep, and what they replaced today
}

func tollOf(t *testing.T, a *e2e.Agent) (out toll) {
	t.Helper()
	out.memory, out.mapped = rss(t, a.PID()), inStatus(t, a.PID(), "RssFile:")
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", a.PID(), a.PID()))
	if err == nil {
		for child := range strings.FieldsSeq(string(children)) {
			if raw, err := os.ReadFile("/proc/" + child + "/statm"); err == nil {
				pages, _ := strconv.ParseFloat(strings.Fields(string(raw))[1], 64)
				out.memory += pages * float64(os.Getpagesize()) / (1 << 20)
			}
		}
	}
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", a.PID()))
	if err != nil {
		t.Fatal(err)
	}
	out.descriptors = len(open)
	_ = filepath.WalkDir(a.StateDir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // it went while we looked
		}
		if info, err := e.Info(); err == nil {
			mb := float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / (1 << 20)
			if out.disk += mb; strings.Contains(path, "/blobs/blobs/") {
				out.files += mb
			}
		}
		return nil
	})
	return out
}

func (a toll) atLeast(b toll) toll {
	return toll{max(a.memory, b.memory), max(a.mapped, b.mapped), max(a.descriptors, b.descriptors), max(a.disk, b.disk), max(a.files, b.files)}
}

func (a toll) String() string {
	return fmt.Sprintf("memory_mb=%.0f of_it_mapped_files_mb=%.0f descriptors=%d disk_mb=%.0f of_it_files_mb=%.0f", a.memory, a.mapped, a.descriptors, a.disk, a.files)
}

// eve is a participant who means no good, and knows how.
type eve struct {
	*e2e.Client
	addr string          // of the gateway
	http [2]*http.Client // see bothProtocols
	sent atomic.Int64
	said [600]atomic.Int64 // answers, by status
}

// do alternates between HTTP/1.1 and HTTP/2.
func (e *eve) do(req *http.Request) (*http.Response, error) { return e.http[e.sent.Add(1)%2].Do(req) }

// stallStream sends a request over HTTP/2 and does not read the response. After a body's first
// bytes, if there are any, it sends nothing more.
func (e *eve) stallStream(ctx context.Context, method, path string, first []byte) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, e.Base+path, nil)
	if err != nil {
		return
	}
	if first != nil {
		silence, end := io.Pipe()
		context.AfterFunc(ctx, func() { _ = end.CloseWithError(ctx.Err()) })
		req.Body, req.ContentLength = io.NopCloser(io.MultiReader(bytes.NewReader(first), silence)), 60_000_000
	}
	req.SetBasicAuth(e.User, e.Pass)
	if resp, err := e.http[1].Do(req); err == nil {
		e.said[resp.StatusCode].Add(1)
		<-ctx.Done()
		_ = resp.Body.Close()
	}
}

func (e *eve) ask(ctx context.Context, method, path, kind string, body io.Reader) {
	req, err := http.NewRequestWithContext(ctx, method, e.Base+path, body)
	if err != nil {
		return
	}
	req.SetBasicAuth(e.User, e.Pass)
	req.Header.Set("Content-Type", kind)
	resp, err := e.do(req)
	if err != nil {
		e.said[0].Add(1)
		return
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()
	e.said[resp.StatusCode].Add(1)
}

// upload sends a file, and a field behind it.
func (e *eve) upload(ctx context.Context, name string, raw []byte, field, value string) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	if file, err := form.CreateFormFile("image", name); err == nil {
		_, _ = file.Write(raw)
	}
	_ = form.WriteField(field, value) // a buffer takes everything
	_ = form.Close()
	e.ask(ctx, http.MethodPost, "/upload/image", form.FormDataContentType(), &body)
}

// stall opens a connection, says something and then nothing more.
func (e *eve) stall(ctx context.Context, words string, more ...byte) {
	c, err := (&tls.Dialer{Config: &tls.Config{RootCAs: trustedRoots}}).DialContext(ctx, "tcp", e.addr)
	if err != nil {
		return
	}
	defer c.Close()
	_, _ = io.WriteString(c, words)
	_, _ = c.Write(more)
	end := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer end()
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	_, _ = c.Read(make([]byte, 1)) // until it is closed there, or an answer begins that is not read
}

// attack is something that eve does over and over, in so many places at once.
type attack struct {
	name  string
	lines int
	do    func(ctx context.Context, n int)
}

func (e *eve) attacks() []attack {
	auth := "Host: " + e.addr + "\r\nAuthorization: Basic " + base64.StdEncoding.EncodeToString([]byte(e.User+":"+e.Pass)) + "\r\n"
	large, middle := bytes.Repeat([]byte("x"), 8<<20), strings.Repeat("y", 60_000)
	unique := func(n int, size int) []byte { return append([]byte(fmt.Sprint(n, " ")), large[:size]...) }
	const json = "application/json"
	return []attack{
		{"silent connections", 300, func(ctx context.Context, _ int) { e.stall(ctx, "GET / HTTP/1.1\r\nHost: half") }},
		{"half a body", 30, func(ctx context.Context, _ int) {
			e.stall(ctx, "POST /api/userdata/half HTTP/1.1\r\n"+auth+"Content-Length: 60000000\r\n\r\n", large...)
		}},
		{"answers that are not read", 40, func(ctx context.Context, _ int) {
			e.stall(ctx, "GET /api/view?filename=p.png&type=input&channel=rgb HTTP/1.1\r\n"+auth+"\r\n")
		}},
		{"half a body, over HTTP/2", 10, func(ctx context.Context, _ int) { e.stallStream(ctx, http.MethodPost, "/api/userdata/half", large) }},
		{"streams that are not read", 20, func(ctx context.Context, _ int) {
			e.stallStream(ctx, http.MethodGet, "/api/view?filename=p.png&type=input&channel=rgb", nil)
		}},
		{"guesses", 20, func(ctx context.Context, n int) {
			form := strings.NewReader(fmt.Sprintf("name=admin&password=%d", n))
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+e.addr+"/login", form)
			if err != nil {
				return
			}
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			req.Header.Set("X-Forwarded-For", fmt.Sprintf("10.0.%d.%d", n/200%200, n%200))
			if resp, err := e.do(req); err == nil {
				_ = resp.Body.Close()
				e.said[resp.StatusCode].Add(1)
			}
		}},
		{"settings", 4, func(ctx context.Context, n int) {
			e.ask(ctx, http.MethodPost, "/api/settings", json, strings.NewReader(fmt.Sprintf(`{"k%d":%q}`, n, middle)))
		}},
		{"a setting, again and again", 2, func(ctx context.Context, n int) {
			e.ask(ctx, http.MethodPost, "/api/settings/again", json, strings.NewReader(fmt.Sprintf("%q", large[:200_000+n%1000])))
		}},
		{"documents", 4, func(ctx context.Context, n int) {
			e.ask(ctx, http.MethodPost, fmt.Sprintf("/api/userdata/d%%2F%d.json", n), json, bytes.NewReader(unique(n, 100_000)))
		}},
		{"a document, again and again", 1, func(ctx context.Context, n int) {
			e.ask(ctx, http.MethodPost, "/api/userdata/again.json", json, bytes.NewReader(unique(n, 300_000)))
		}},
		{"uploads for no place", 4, func(ctx context.Context, n int) { e.upload(ctx, "a.png", unique(n, 4<<20), "type", "nowhere") }},
		{"an upload, again and again", 1, func(ctx context.Context, n int) { e.upload(ctx, "b.png", unique(n, 1<<20), "overwrite", "true") }},
		{"empty uploads", 2, func(ctx context.Context, n int) { e.upload(ctx, fmt.Sprint(n), nil, "type", "input") }},
		{"pictures that are large inside", 6, func(ctx context.Context, _ int) {
			e.ask(ctx, http.MethodGet, "/api/view?filename=p.png&type=input&channel=a", json, nil)
		}},
		{"sockets that do not read", 100, func(ctx context.Context, n int) {
			h := http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(e.User+":"+e.Pass))}}
			c, resp, err := websocket.DefaultDialer.DialContext(ctx, fmt.Sprintf("wss://%s/ws?clientId=eve%d", e.addr, n), h)
			if err != nil {
				if resp != nil {
					e.said[resp.StatusCode].Add(1)
				}
				return
			}
			defer c.Close()
			wait, done := context.WithTimeout(ctx, 10*time.Second)
			defer done()
			<-wait.Done()
		}},
	}
}

// TestAttack: a participant does all of that at once over both protocols, and another works on. In its
// long form, `make attack`, it prints what the agent takes before, during and a minute
// after ten minutes of it; they stand in deploy/guide/limits.md.
func TestAttack(t *testing.T) {
	lasts, rest := 6*time.Second, time.Second
	if minutes, err := strconv.Atoi(os.Getenv("COMFYUME_ATTACK_MINUTES")); err == nil {
		lasts, rest = time.Duration(minutes)*time.Minute, time.Minute
	}
	a := e2e.Start(t, e2e.Options{Wrap: fewDescriptors("2048"), Args: newAuthority(t).issue(2, 60), TLS: true})
	ann, door := a.Client("user001"), strings.TrimPrefix(a.URL, "https://")
	e := &eve{Client: a.Client("user002"), addr: door, http: bothProtocols(t, 50)}
	ann.JSON(t, "GET", "/api/settings", nil, nil)
	var picture bytes.Buffer // 64 MB of pixels in 80 kB
	if err := png.Encode(&picture, image.NewNRGBA(image.Rect(0, 0, 4000, 4000))); err != nil {
		t.Fatal(err)
	}
	e.upload(t.Context(), "p.png", picture.Bytes(), "overwrite", "true")
	before := tollOf(t, a)
	ctx, stop := context.WithTimeout(t.Context(), lasts+3*time.Minute)
	defer stop()
	end := time.Now().Add(lasts)
	var all sync.WaitGroup
	for _, what := range e.attacks() {
		var n atomic.Int64
		for range what.lines {
			all.Go(func() {
				for pace := time.NewTicker(50 * time.Millisecond); ctx.Err() == nil; <-pace.C {
					what.do(ctx, int(n.Add(1)-1))
				}
			})
		}
	}
	var during toll
	var slowest time.Duration
	saved := 0
	for next := time.Now(); ctx.Err() == nil; saved++ {
		begin := time.Now()
		if code, _, raw, err := ann.Do("POST", "/api/userdata/workflows%2Fmine.json", fmt.Sprintf(`{"n":%d}`, saved)); err != nil || code != http.StatusOK {
			t.Fatalf("ann saves her workflow beside it: %d, %v %.200s", code, err, raw)
		}
		slowest = max(slowest, time.Since(begin))
		if time.Now().After(next) {
			during, next = during.atLeast(tollOf(t, a)), time.Now().Add(time.Second)
		}
		if time.Now().After(end) && e.said[http.StatusTooManyRequests].Load() > 0 { // a busy machine takes longer to reach a limit
			stop()
		}
	}
	all.Wait()
	e2e.Until(t, time.Minute, "the connections are gone", func() bool {
		for _, client := range e.http { // dials that were under way add idle connections later
			client.CloseIdleConnections()
		}
		return tollOf(t, a).descriptors < before.descriptors+30
	})
	<-time.After(rest)
	after := tollOf(t, a)
	var answers []string
	for code := range e.said {
		if n := e.said[code].Load(); n > 0 {
			answers = append(answers, fmt.Sprintf("%d:%d", code, n))
		}
	}
	fmt.Printf("attack seconds=%.0f saved=%d slowest_save_ms=%.0f answers=%s\n", lasts.Seconds(), saved, ms(slowest), strings.Join(answers, ","))
	fmt.Printf("attack_before %s\nattack_during %s\nattack_after %s\n", before, during, after)
	if e.said[http.StatusTooManyRequests].Load() == 0 || e.said[http.StatusInternalServerError].Load() > 0 {
		t.Errorf("eve was answered %s", answers)
	}
}
