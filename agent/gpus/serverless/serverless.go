// Package serverless is both ends of --wake. The capacity controller decides how many machines are
// wanted, and the leader passes that number to a command or keeps that many requests open.
//
// Jobs never go through a platform's load balancer: the agent in a container connects out and claims
// them like any other. It serves two routes for the platform:
//
//	GET  /      answers its probe at once, as /health does
//	POST /work  stays open until this replica has nothing to do
//
// An open request protects a replica only on platforms that count it as load. Verda does not, so
// the controller sets the replica count through its API instead.
package serverless

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster/listener"
)

// The pace of a replica's open request: it gives the agent time to join and get a
// first job, and the next job time to come.
const (
	replicaJoins = time.Minute
	replicaRests = 10 * time.Second
	replicaLook  = 250 * time.Millisecond
)

// replica is the web server of a container.
type replica struct {
	ln      *listener.Listener
	working func() bool
	joins   time.Duration
	rests   time.Duration
}

func (r *replica) run(ctx context.Context) error {
	mux := http.NewServeMux()
	for _, probe := range []string{"GET /{$}", "GET /health"} { // Verda's command line sets the second
		mux.HandleFunc(probe, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	}
	mux.HandleFunc("POST /work", r.work)
	base, cut := context.WithCancel(context.Background())
	defer cut()
	srv := &http.Server{Handler: noBrowsers(mux), ReadHeaderTimeout: 10 * time.Second, BaseContext: func(net.Listener) context.Context { return base }}
	served := make(chan error, 1) // one send
	go func() { served <- r.ln.Serve(srv) }()
	select {
	case err := <-served:
		return fmt.Errorf("the serverless probe listener failed: %w", err)
	case <-ctx.Done():
	}
	cut()
	err := srv.Close()
	<-served
	return err
}

// noBrowsers refuses web pages: one that asks for work would keep a rented GPU
// awake. The names under which a platform asks are its own and not known here.
func noBrowsers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Origin") != "" || req.Header.Get("Sec-Fetch-Site") != "" {
			http.Error(w, "this endpoint is reserved for the serverless platform", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, req)
	})
}

// work stays open as long as there is work.
func (r *replica) work(w http.ResponseWriter, req *http.Request) {
	until := time.Now().Add(r.joins)
	tick := time.NewTicker(replicaLook)
	defer tick.Stop()
	for time.Now().Before(until) {
		select {
		case <-req.Context().Done():
			return
		case <-tick.C:
		}
		if r.working() {
			until = time.Now().Add(r.rests)
		}
	}
	fmt.Fprintln(w, "done")
}

// waker asks a platform for replicas while jobs wait.
type waker struct {
	target string // address of /work, or a command
	token  config.Secret
	most   int
	wanted func() int  // 0 on a node that does not lead
	report func(error) // receives each outcome; may be nil
	log    interface{ Warn(string, ...any) }
	client *http.Client

	mu   sync.Mutex
	open int

	said  int       // what the command was told last
	again time.Time // when it is told so again
}

// How often it looks, and how often the command is told the same while jobs
// are there: what it woke may have died, or it may have failed.
const (
	wakeEvery     = time.Second
	wakeAgain     = time.Minute
	wakeAfterFail = 5 * time.Second
)

func (w *waker) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	tick := time.NewTicker(wakeEvery)
	defer tick.Stop()
	for {
		w.look(ctx, &calls)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

func (w *waker) look(ctx context.Context, calls *sync.WaitGroup) {
	want := min(w.wanted(), w.most)
	if !strings.HasPrefix(w.target, "http://") && !strings.HasPrefix(w.target, "https://") {
		w.tell(ctx, want)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for ; w.open < want; w.open++ {
		calls.Go(func() {
			err := w.hold(ctx)
			w.outcome(ctx, err)
			if err != nil && ctx.Err() == nil {
				w.log.Warn("the serverless wake request failed; retrying as long as there are jobs", "err", err)
				select { // a platform that refuses is not asked all the time
				case <-ctx.Done():
				case <-time.After(wakeAfterFail):
				}
			}
			w.mu.Lock()
			w.open--
			w.mu.Unlock()
		})
	}
}

// tell runs the command when it has not been told of so many jobs lately.
func (w *waker) tell(ctx context.Context, want int) {
	if want == w.said && (want == 0 || time.Now().Before(w.again)) {
		return
	}
	w.said = want
	if want == 0 {
		return
	}
	pause := wakeAgain
	err := life.Hook(ctx, w.target, "COMFYUME_REPLICAS="+strconv.Itoa(want))
	w.outcome(ctx, err)
	if err != nil {
		w.log.Warn("the wake command failed; retrying as long as there are jobs", "err", err)
		pause = wakeAfterFail
	}
	w.again = time.Now().Add(pause)
}

func (w *waker) outcome(ctx context.Context, err error) {
	if w.report != nil && ctx.Err() == nil {
		w.report(err)
	}
}

// hold keeps one request open until its replica says that it is done.
func (w *waker) hold(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.target, nil)
	if err != nil {
		return err
	}
	if w.token != "" {
		req.Header.Set("Authorization", "Bearer "+string(w.token))
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return errors.New("the serverless platform is not responding") // its address may hold a key
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the serverless platform returned HTTP %d", resp.StatusCode)
	}
	return nil
}

// Start starts what was asked for. wanted is how many replicas there is work for, 0 unless this node leads.
func Start(cfg *config.Config, stack *life.Stack, working func() bool, wanted func() int) error {
	return StartReporting(cfg, stack, working, wanted, nil)
}

// StartReporting is Start with a function that receives the outcome of each wake command or request.
func StartReporting(cfg *config.Config, stack *life.Stack, working func() bool, wanted func() int, report func(error)) error {
	if addr := cfg.ProbeListen; addr != "" {
		ln, err := listener.Open(cfg.Logger, "probe-listen", addr, listener.Usual())
		if err != nil {
			return err
		}
		r := &replica{ln: ln, joins: replicaJoins, rests: replicaRests, working: working}
		stack.Run("platform probe", r.run)
	}
	if cfg.Wake != "" {
		w := &waker{target: cfg.Wake, token: cfg.WakeToken, most: cfg.WakeReplicas, wanted: wanted, report: report, log: cfg.Logger, client: &http.Client{}}
		stack.Run("wake", w.run)
	}
	return nil
}
