//go:build real

package browser_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// coldRequests returns the finished GET requests of a cold canvas load, recording one if the canvas row has not.
func (c *classroom) coldRequests(b *testing.B) browser.Waterfall {
	if c.recording == nil && !b.Run("record", func(b *testing.B) {
		c.recording = c.newLaptop(b, c.ours, participant).visit("canvas-cold", c.ours.prefix+"/", canvasReady).requests
	}) {
		b.FailNow()
	}
	return slices.DeleteFunc(c.recording.Network(), func(e browser.Exchange) bool { return e.Method != http.MethodGet || e.End.IsZero() })
}

// replayer is a signed-in user whose connections behave like a browser's.
type replayer struct {
	http.RoundTripper
	user    string
	cookies []*http.Cookie
}

// oneConnection sends all requests over one HTTP/2 connection, as a browser does. The transport's own pool counts
// waiting requests against the server's stream limit, and sends nothing while more than that are waiting.
type oneConnection struct {
	b         *testing.B
	transport *http.Transport
	dial      sync.Once
	conn      *http.ClientConn
	err       error
}

func (o *oneConnection) RoundTrip(r *http.Request) (*http.Response, error) {
	o.dial.Do(func() {
		if o.conn, o.err = o.transport.NewClientConn(r.Context(), r.URL.Scheme, r.URL.Host); o.err == nil {
			o.b.Cleanup(func() { _ = o.conn.Close() })
		}
	})
	if o.err != nil {
		return nil, o.err
	}
	return o.conn.RoundTrip(r)
}

func (c *classroom) newReplayer(b *testing.B, s *site, user, protocol string) *replayer {
	transport := &http.Transport{TLSClientConfig: c.certificate.ClientConfig(), DisableCompression: true, MaxConnsPerHost: 6, MaxIdleConnsPerHost: 6}
	b.Cleanup(transport.CloseIdleConnections)
	cookies, _ := s.signIn(b, user)
	r := &replayer{RoundTripper: transport, user: user, cookies: cookies}
	if protocol == "h2" {
		transport.ForceAttemptHTTP2, transport.HTTP2 = true, &http.HTTP2Config{StrictMaxConcurrentRequests: true}
		r.RoundTripper = &oneConnection{b: b, transport: transport}
	}
	return r
}

func (c *classroom) newReplayers(b *testing.B, s *site, protocol string) (class []*replayer) {
	for i := range classSize {
		class = append(class, c.newReplayer(b, s, username(i), protocol))
	}
	return class
}

func (r *replayer) get(ctx context.Context, address string, header http.Header) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return nil, err
	}
	if header != nil {
		request.Header = header.Clone()
	}
	request.Header.Del("Cookie")
	request.Header.Del("Origin") // names the port of the recording's link
	for _, cookie := range r.cookies {
		request.AddCookie(cookie)
	}
	if r.user == adminUser { // the instructor has no session cookie
		request.SetBasicAuth(r.user, password(r.user))
	}
	return r.RoundTrip(request)
}

// repeatRequest makes a recorded request as this user. It fails if the answer is an error that the recording does not
// have, except that a 404 is accepted if lenient.
func (r *replayer) repeatRequest(ctx context.Context, origin string, e browser.Exchange, lenient bool) error {
	response, err := r.get(ctx, origin+strings.Replace(e.URI, "/"+participant+"/", "/"+r.user+"/", 1), e.Header)
	if err == nil {
		_, err = io.Copy(io.Discard, response.Body)
		err = errors.Join(err, response.Body.Close())
	}
	if err != nil {
		return fmt.Errorf("%s: GET %s: %w", r.user, e.URI, err)
	}
	if status := response.StatusCode; status >= 400 && int64(status) != e.Status && (!lenient || status != http.StatusNotFound) {
		return fmt.Errorf("%s: GET %s: %s, but the browser got %d", r.user, e.URI, response.Status, e.Status)
	}
	return nil
}

// replay has the whole class make the recorded requests at once, and returns when the last laptop has finished. Each
// request waits for those that had finished before it started in the recording.
func replay(b *testing.B, class []*replayer, origin string, recording browser.Waterfall, lenient bool) {
	ctx, fail := context.WithCancelCause(b.Context())
	defer fail(nil)
	defer time.AfterFunc(5*time.Minute, func() { fail(errors.New("the replay timed out")) }).Stop()
	var all sync.WaitGroup
	for _, r := range class {
		finished := make([]chan struct{}, len(recording))
		for i, e := range recording {
			finished[i] = make(chan struct{})
			all.Go(func() {
				defer close(finished[i])
				for j, earlier := range recording[:i] {
					if !earlier.End.After(e.Start) {
						<-finished[j]
					}
				}
				if err := r.repeatRequest(ctx, origin, e, lenient); err != nil {
					fail(err)
				}
			})
		}
	}
	all.Wait()
	check(b, context.Cause(ctx))
}

func (c *classroom) laptops(b *testing.B) {
	const target = 1.25
	recording := c.coldRequests(b)
	var runs loads
	repeat(b, []*site{c.ours}, func(b *testing.B, s *site) {
		link, origin := s.across(b, slowlink.Classroom)
		class := c.newReplayers(b, s, recording[0].Protocol)
		began := time.Now()
		replay(b, class, origin, recording, false)
		runs = append(runs, load{took: time.Since(began), bytes: link.Stats().Down})
	})
	bytes := median(runs, func(l load) float64 { return float64(l.bytes) })
	limit := bytes * 8 / float64(slowlink.Classroom.Down)
	ratio := runs.seconds() / limit
	report("laptops_cold", "laptops=%d protocol=%s requests=%d mb=%.1f seconds=%.1f limit_seconds=%.1f ratio=%.2f target_ratio=%g met=%s",
		classSize, recording[0].Protocol, classSize*len(recording), bytes/1e6, runs.seconds(), limit, ratio, target, yesNo(ratio <= target))
}

// memory measures a gateway's peak memory while the whole class loads the canvas across the link, everyone's job
// sends previews, and four dashboards show them. The ComfyUIs are stand-ins behind a separate agent.
func (c *classroom) memory(b *testing.B) {
	const targetMB, dashboards = 150, 4
	recording := c.coldRequests(b)
	protocol := recording[0].Protocol
	type run struct{ peakMB, previewsPerSecond float64 }
	var runs []run
	repeat(b, []*site{c.ours}, func(b *testing.B, _ *site) {
		hall := e2e.Hall(b)
		gateway, s := c.startGateway(b, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "server"})
		var args []string
		for range classSize {
			args = append(args, "--comfyui-url", e2e.NewProjector(b).URL)
		}
		e2e.Start(b, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: args})
		waitForNode(b, s.api, "Show")
		_, origin := s.across(b, slowlink.Classroom)
		class := c.newReplayers(b, s, protocol)
		peakMB(b, gateway, true)
		previews := startPreviews(b, s)
		for range dashboards {
			instructor := c.newReplayer(b, s, adminUser, protocol)
			for _, stream := range []string{"pictures", "events"} {
				response, err := instructor.get(b.Context(), origin+"/admin/api/"+stream, nil)
				check(b, err)
				if response.StatusCode != http.StatusOK {
					b.Fatalf("the dashboard's %s: %s", stream, response.Status)
				}
				go func() {
					_, _ = io.Copy(io.Discard, response.Body) // until the run ends
					_ = response.Body.Close()
				}()
			}
		}
		began, before := time.Now(), previews.Load()
		replay(b, class, origin, recording, true) // the stand-ins have no subgraphs
		runs = append(runs, run{float64(peakMB(b, gateway, false)) * (1 << 20) / 1e6, float64(previews.Load()-before) / time.Since(began).Seconds()})
	})
	peak := median(runs, func(r run) float64 { return r.peakMB })
	report("memory", "users=%d dashboards=%d protocol=%s previews_per_second=%.0f peak_mb=%.0f target_mb=%d met=%s", classSize, dashboards, protocol,
		median(runs, func(r run) float64 { return r.previewsPerSecond }), peak, targetMB, yesNo(peak < targetMB && protocol == "h2"))
}

// startPreviews starts a job for everyone that sends five previews of 25 kB a second. It waits until all of them do, and
// returns a counter of the previews that arrive.
func startPreviews(b *testing.B, s *site) *atomic.Int64 {
	var previews, watching atomic.Int64
	for i := range classSize {
		client := s.client(username(i))
		socket := client.Socket(b, "page")
		client.JSON(b, "POST", "/prompt", map[string]any{"prompt": e2e.Show(600, 5, 25_000), "client_id": "page"}, nil)
		started := sync.OnceFunc(func() { watching.Add(1) })
		go func() {
			for message, err := socket.Next(time.Minute); err == nil; message, err = socket.Next(time.Minute) {
				if _, ok := message.Shown(); ok {
					started()
					previews.Add(1)
				}
			}
		}()
	}
	e2e.Until(b, 2*time.Minute, "everyone sees previews", func() bool { return watching.Load() == classSize })
	return &previews
}
