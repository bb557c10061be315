package render

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// newRequested returns a fixture in which ann has requested a render at gateway a.
func newRequested(t *testing.T) *fixture {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.add("clip", mediatest.Clip{}.Bytes(t), 0, 2)
	f.call("ann", f.service.Start, 200)
	return f
}

// switchTo continues at a gateway, once that has checked ann's requests.
func (f *fixture) switchTo(s *Service) {
	f.service = s
	handlertest.Check(f.t, s.reconcile(f.t.Context(), "ann"))
}

func (f *fixture) expect(state, text string, queued, results int) {
	f.t.Helper()
	got := f.status("ann")
	if got.State != state || !strings.Contains(got.Error+got.Reason, text) || len(f.service.List()) != queued || len(f.results()) != results {
		f.t.Fatalf("status %+v, %d queued, %d results; want %s %q, %d, %d", got, len(f.service.List()), len(f.results()), state, text, queued, results)
	}
}

func TestRenderSurvivesAShutdownAndAPasswordReset(t *testing.T) {
	f := newRequested(t)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	f.service.runStep(ctx, f.service.queue)
	f.switchTo(f.service)
	f.switchTo(f.gateway("a"))
	f.Commit(&people.Put{Name: "ann", Hash: "reset"})
	f.drain()
	f.expect(done, "", 0, 1)

	f.switchTo(f.gateway("a")) // It stopped again before it saved the end.
	f.expect(done, "", 0, 1)
	f.Tables.Files(func(table *files.Table) {
		if docs := table.Docs("ann", ""); len(docs) != 1 {
			t.Errorf("the documents are %+v", docs)
		}
	})
}

func TestSecondGatewayTakesOverOnlyAnExpiredLease(t *testing.T) {
	f := newRequested(t)
	a, b := f.service, f.gateway("b")
	f.step()
	for range 3 {
		f.ahead += leaseDuration / 2
		f.switchTo(a)
		f.switchTo(b)
		f.expect(rendering, "", 0, 0)
	}
	f.call("ann", b.Start, 409)
	f.ahead += 2 * leaseDuration
	f.expect(rendering, "stopped responding", 0, 0)
	f.switchTo(b)
	a.runStep(t.Context(), a.queue) // It finishes without having noticed.
	f.expect(waiting, "", 1, 0)
	f.drain()
	f.switchTo(b)
	f.switchTo(a)
	f.expect(done, "", 0, 1)
}

func TestSecondGatewayCancels(t *testing.T) {
	f := newRequested(t)
	b := f.gateway("b")
	handlertest.NewRequest(t, "ann", "POST /", `{"id":"earlier"}`).Serve(b.Cancel, 200)
	f.expect(waiting, "", 1, 0)
	f.call("ann", b.Cancel, 200)
	f.switchTo(f.service)
	f.expect("", "", 0, 0)
}

func TestRenderThatKeepsStoppingItsGatewayFails(t *testing.T) {
	f := newRequested(t)
	for range maxAttempts {
		f.expect(waiting, "", 1, 0)
		f.switchTo(f.gateway("a"))
	}
	f.expect(failed, "stopped 3 times", 0, 0)
	f.call("ann", f.service.Start, 200)
}

func TestRestoredWorkshopStartsNoRender(t *testing.T) {
	f := newRequested(t)
	f.history = "restored"
	f.switchTo(f.gateway("b"))
	f.expect(failed, "restored", 0, 0)
}

func TestResumingChecksTheLimitsAgain(t *testing.T) {
	f := newRequested(t)
	f.FreeSpace = 1000
	f.switchTo(f.gateway("a"))
	f.expect(failed, "the disk is full", 0, 0)
}

func TestCorruptRequestsAreIgnored(t *testing.T) {
	f := newRequested(t)
	for _, text := range []string{"null", "[1]", `{"first":null}`, `{"first":{"id":"../x","state":"waiting"}}`} {
		f.Commit(&files.PutDoc{User: "ann", Path: requestsPath, Data: []byte(text)})
		f.switchTo(f.service)
		f.expect("", "", 0, 0)
		f.call("ann", f.service.Start, 200)
	}
}

// bucket reports one blob as streamed.
type bucket struct {
	blob.Store
	offloaded blob.Ref
}

func (b *bucket) Streams(_ context.Context, ref blob.Ref) bool { return ref == b.offloaded }

func TestStreamedInputsHoldUpNoLocalRender(t *testing.T) {
	f := newRequested(t)
	store := &bucket{Store: f.Blobs}
	f.Blobs = store
	f.switchTo(f.gateway("a"))
	store.offloaded, f.timeline.Clips = f.timeline.Clips[0].File.Ref, nil
	f.add("local", mediatest.Clip{First: 100}.Bytes(t), 0, 2)
	f.call("bob", f.service.Start, 200)
	f.drain()
	f.expect(rendering, "bucket", 1, 0)
	if ann, bob := f.status("ann"), f.status("bob"); ann.Rendered != 0 || ann.Seconds != 0 || bob.State != done {
		t.Errorf("ann %+v, bob %+v", ann, bob)
	}
	for f.service.runStep(t.Context(), f.service.streamed) {
	}
	f.expect(done, "", 0, 1)
}

func TestTimeLeftGrowsWhileAStepIsOverdue(t *testing.T) {
	f := newRequested(t)
	j := f.service.queue.next()
	j.cancel, j.began = func() {}, time.Now().Add(-2*time.Minute)
	if got := f.status("ann"); got.Seconds < 100 {
		t.Errorf("status %+v", got)
	}
}

func TestProxiesRespectTheDiskGuard(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	var refusal error
	f.service.cfg.Quotas = quota.New(quota.Config{Admit: func(cluster.User, quota.Upload) error { return refusal }})
	small := proRes
	small.Width, small.Height, small.Frames = 64, 64, 2
	early, late := f.uploadFor("ann", "a.mov", small.Bytes(t)), f.uploadFor("bob", "b.mov", small.Bytes(t))
	f.proxyStatus("ann", early)
	refusal = cluster.Errorf(cluster.NoSpace, "the disk is full")
	f.drain()
	for _, got := range []status{f.proxyStatus("ann", early), f.proxyStatus("bob", late)} {
		if got.State != failed || got.Error != refusal.Error() {
			t.Errorf("status %+v", got)
		}
	}
	refusal = nil
	if got := f.proxyStatus("bob", late); got.State != waiting {
		t.Errorf("with space, the status is %+v", got)
	}
}

func TestRenderOfARestorableFilmIsResumed(t *testing.T) {
	f := newRequested(t)
	f.Commit(&files.PutDoc{User: "ann", Path: ".workshop/films.json", Data: []byte(`{"films":[{"id":"first","deleted":1},{"id":"b"}]}`)})
	f.switchTo(f.gateway("a"))
	f.Commit(&files.DeleteDoc{User: "ann", Path: ".workshop/films.json"})
	f.expect(waiting, "", 1, 0)
}
