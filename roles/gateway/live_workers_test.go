package gateway_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/live"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/google/go-cmp/cmp"
)

// TestTwoWorkers: pages see the union of what the workers can do, and keep what
// was known when a worker's description cannot be read.
func TestTwoWorkers(t *testing.T) {
	w := open(t, options{noGPU: true, visited: true})
	w.worker("gpu/0", &inventory.Capabilities{
		ObjectInfo: json.RawMessage(`{"Only0":{"input":{"required":{}},"output":[],"output_node":true}}`),
		Models:     map[string][]string{"loras": {`a\b.safetensors`}}, Embeddings: []string{"e0"},
	})
	w.worker("gpu/1", abilities())
	list := func(target string) (out []string) {
		w.get(ann, target).want(t, 200).json(t, &out)
		return out
	}
	classes := func() (names []string) {
		var out map[string]json.RawMessage
		w.get(ann, "/object_info").want(t, 200).json(t, &out)
		for name := range out {
			names = append(names, name)
		}
		slices.Sort(names)
		return names
	}
	w.until("both workers are known", func() bool { return slices.Contains(classes(), "Only0") && slices.Contains(classes(), "SaveImage") })
	if d := cmp.Diff([]string{"checkpoints", "loras"}, list("/models")); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"a/b.safetensors"}, list("/models/loras")); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"e0", "easy"}, list("/embeddings")); d != "" {
		t.Error(d)
	}
	w.get(ann, "/experiment/models/checkpoints").want(t, 200)
	before := classes()

	gone := cluster.Ref(strings.Repeat("0", 64))
	w.do(&models.PutWorker{Worker: models.Worker{ID: "gpu/2", Node: "gpu", Caps: gone}})
	w.do(&models.PutWorker{Worker: models.Worker{ID: "gpu/3", Node: "gpu", Caps: w.put([]byte("not what it should be"))}})
	w.until("the log says so", func() bool {
		return strings.Contains(w.logged.String(), "cannot read a GPU's list of nodes and models")
	})
	w.until("the instructor can read it", func() bool { u := w.gw.Unfit(); return len(u) == 1 && u[0].Worker == "gpu/3" })
	if d := cmp.Diff(before, classes()); d != "" {
		t.Errorf("unreadable descriptions changed what is served: %s", d)
	}
	// A description goes with its worker; which one outlives its machine, the table says.
	w.do(&models.ForgetWorker{ID: "gpu/0"}, &models.ForgetWorker{ID: "gpu/2"}, &models.ForgetWorker{ID: "gpu/3"})
	w.until("its classes are gone", func() bool { return !slices.Contains(classes(), "Only0") })
	w.submit(bob, "tab", "p")
	w.do(&models.ForgetWorker{ID: "gpu/1"})
	w.until("only the workshop's own workflows speak", func() bool { return !slices.Contains(classes(), "LoadFromOutput") })
	if !slices.Contains(classes(), "SaveImage") || len(w.gw.Unfit()) > 0 {
		t.Errorf("without workers pages have %v", classes())
	}
}

// TestFirstRequestAfterARestart: a page that loads the moment the gateway opens
// sees the nodes; with an empty list its user would save a broken workflow.
func TestFirstRequestAfterARestart(t *testing.T) {
	w := open(t, options{visited: true})
	w.submit(ann, "tab1", "p1")
	s := w.assign(ann, "p1").begin()
	if err := w.stop(); err != nil {
		t.Fatal(err)
	}
	w.reopen(t)
	if a := w.get(ann, "/object_info/SaveImage").want(t, 200); len(a.body) < 10 {
		t.Errorf("the first answer was %s", a.body)
	}
	p := w.page(ann, "tab1")
	p.waitFor("execution_start p1")
	s.done("x_00001_.png")
	p.waitFor("executing p1 null")
}

// slowStore holds up the next read once it is armed.
type slowStore struct {
	blob.Store
	armed   chan struct{} // one token
	reached chan struct{}
	release chan struct{}
}

func (s *slowStore) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	select {
	case <-s.armed:
		close(s.reached)
		<-s.release
	default:
	}
	return s.Store.Open(ctx, ref)
}

// TestArrivingAtTheEnd: a page that connects when its job has ended and the end
// is not told yet hears the beginning and the end, each once.
func TestArrivingAtTheEnd(t *testing.T) {
	w := open(t, options{visited: true})
	if err := w.stop(); err != nil {
		t.Fatal(err)
	}
	slow := &slowStore{Store: w.blobs, armed: make(chan struct{}, 1), reached: make(chan struct{}), release: make(chan struct{})}
	w.reopen(t, func(c *gateway.Config) { c.Blobs = slow })
	w.submit(ann, "tab1", "p1")
	s := w.assign(ann, "p1").begin()
	slow.armed <- struct{}{}
	s.end(jobs.Done, "{}", events.ExecutionSuccess("p1", 2), nil)
	within(t, "the end is being told", slow.reached)
	p := w.page(ann, "tab1")
	p.waitFor("execution_cached p1")
	close(slow.release)
	p.waitFor("executing p1 null")
	if d := cmp.Diff([]string{"execution_start p1", "execution_cached p1", "execution_success p1", "executing p1 null"}, about(p.all(), "p1")); d != "" {
		t.Error(d)
	}
}

// reopen starts a new door over the same tables.
func (w *world) reopen(t testing.TB, with ...func(*gateway.Config)) {
	t.Helper()
	sign, err := signin.New(signin.Config{
		Person: func(u cluster.User) (p people.Person, ok bool) {
			w.machine.People(func(t *people.Table) { p, ok = t.Person(u) })
			return p, ok
		},
		Verify: func(hash, password string) bool { return hash == hashOf(password) },
	})
	if err != nil {
		t.Fatal(err)
	}
	l := w.openPort(t)
	cfg := gateway.Config{
		Node: "mello", Listener: l, Tables: w.machine, Propose: w.propose, Watch: func() live.Watcher { return w.machine.Watch() },
		Blobs: w.blobs, Subscribe: w.events.Subscribe, SignIn: sign, Frontend: pageFiles(t),
		KeepTemp: aDay, KeepOutputs: aDay, MaxWaiting: func() uint64 { return 0 },
		Admin:  func(string) http.Handler { return http.NotFoundHandler() },
		Health: func(bool) (int, []byte) { return 200, []byte(`{}`) }, Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range with {
		f(&cfg)
	}
	subscribe, subscribed := cfg.Subscribe, make(chan struct{})
	notify := sync.OnceFunc(func() { close(subscribed) })
	cfg.Subscribe = func(receive func(jobs.Event)) func() {
		defer notify()
		return subscribe(receive)
	}
	w.gw = gateway.New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- w.gw.Run(ctx) }()
	<-subscribed // the gateway would miss events that are published before this
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
}
