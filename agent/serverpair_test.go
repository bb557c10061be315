package agent_test

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/crypto/bcrypt"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	agentnode "github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
)

// pipeListener is a port in memory. A goroutine that waits for a real one stops virtual time.
type pipeListener struct {
	addr   *net.TCPAddr
	conns  chan net.Conn
	closed context.Context
	close  context.CancelFunc
}

type pipeConn struct {
	net.Conn
	addr net.Addr
}

func (c pipeConn) LocalAddr() net.Addr  { return c.addr }
func (c pipeConn) RemoteAddr() net.Addr { return c.addr }
func (l *pipeListener) Addr() net.Addr  { return l.addr }
func (l *pipeListener) Close() error    { l.close(); return nil }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return pipeConn{c, l.addr}, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

// serverPair is a main server and a standby, as whole agents that share a backup folder. Its class
// uses one of them at a time.
type serverPair struct {
	*class
	test        *testing.T
	fabric      *tailnettest.Fabric
	virtual     bool
	ports       sync.Map // of *pipeListener, by address
	lastPort    int
	base        config.Config
	folder, kit string
	server, mac *pairedServer
	recovered   []admin.Left
	// toldOfVersions holds the people whose films the last recovery reported as changed in both histories.
	toldOfVersions map[cluster.User]bool
	// uncertain is set if the last recovery warned that deleted items may return, which only some faults allow.
	uncertain, mayBeUncertain bool
}

type pairedServer struct {
	*running    // nil while it is off
	name, id    string
	clockOffset atomic.Int64 // a time.Duration
}

func (s *pairedServer) core() *agentnode.Core {
	n, _ := s.agent.Storage()
	return n.Core
}

func (s *pairedServer) leads() bool { return s.running != nil && s.core().Raft.Leads() }

// inOwnProcess runs the test again in a new process, and reports whether this is that process.
// Libraries pool timers and channels, which can't be shared between real and virtual time.
func inOwnProcess(t *testing.T) bool {
	t.Helper()
	if os.Getenv("COMFYUME_TEST_OWN_PROCESS") != "" {
		new(fasthttp.ResponseHeader).Header() // starts a goroutine that never ends
		return true
	}
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-test.timeout="+flag.Lookup("test.timeout").Value.String())
	cmd.Env = append(os.Environ(), "COMFYUME_TEST_OWN_PROCESS=1")
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
	return false
}

// withVirtualPair runs a subtest in virtual time. It needs inOwnProcess.
func withVirtualPair(t *testing.T, name string, test func(*serverPair)) {
	t.Run(name, func(t *testing.T) {
		runtime.GC() // Two collections empty every sync.Pool.
		runtime.GC()
		synctest.Test(t, func(t *testing.T) {
			p := &serverPair{class: &class{peerPassword: "third"}, test: t, virtual: true}
			p.owner = &participant{class: p.class, user: "user001", password: "secret", label: "ann"}
			p.classmate = &participant{class: p.class, user: "user002", password: "other", label: "bob"}
			http.DefaultTransport = &http.Transport{DialContext: p.dial, DisableKeepAlives: true, DisableCompression: true} // Compressing starts goroutines that never end.
			t.Cleanup(func() { time.Sleep(2 * time.Minute) })                                                               // Gossip's last probes outlive the servers.
			p.setUp()
			test(p)
		})
	})
}

func (p *serverPair) listen() net.Listener {
	p.lastPort++
	l := &pipeListener{addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: p.lastPort}, conns: make(chan net.Conn)}
	l.closed, l.close = context.WithCancel(context.Background())
	p.ports.Store(l.addr.String(), l)
	return l
}

func (p *serverPair) dial(_ context.Context, _, address string) (net.Conn, error) {
	if found, ok := p.ports.Load(address); ok {
		near, far := net.Pipe()
		select {
		case found.(*pipeListener).conns <- far:
			return near, nil
		case <-found.(*pipeListener).closed.Done():
		}
	}
	return nil, net.ErrClosed
}

func (p *serverPair) setUp() {
	p.fabric, p.base, p.folder = tailnettest.New(), p.config(p.test), filepath.Join(p.test.TempDir(), "backups")
	p.base.Dev, p.base.Price, p.base.Profile, p.base.BackupEvery = false, jobs.Price{}, consensus.WAN, time.Hour
	p.base.Roles = []cluster.Role{cluster.Queue, cluster.Gateway}
	p.server, p.mac = &pairedServer{name: "mello", id: "id-mello"}, &pairedServer{name: "mac", id: "id-mac"}
	p.base.Participants = map[cluster.User]config.Secret{p.owner.user: "unused"}
	p.boot(p.server)
	p.use(p.server)
	p.base.Participants, p.base.AdminPassword = nil, "" // Every start would hash them again.
	for _, person := range []*participant{p.owner, p.classmate, p.peer()} {
		hash, err := bcrypt.GenerateFromPassword([]byte(person.password), bcrypt.MinCost)
		p.must(err)
		p.commit(&people.Put{Name: person.user, Hash: string(hash)})
	}
	p.save(folderForm(p.folder), true, "")
	p.kit = p.post("backups/kit", nil, true, "").Kit
	p.backUpNow()
	p.boot(p.mac)
	p.awaitSync()
	until(p.t, "the standby to read the backups", func() bool { _, b := p.mac.agent.Storage(); return b != nil })
}

func (p *serverPair) commit(cmd cluster.Command) {
	p.t.Helper()
	n, _ := p.agent.Storage()
	p.must(cluster.Commit(p.t.Context(), n.Core.Propose.As("admin"), cmd))
}

func (p *serverPair) stateDir(s *pairedServer) string { return filepath.Join(p.base.StateDir, s.id) }

func (p *serverPair) configOf(s *pairedServer) config.Config {
	cfg := p.base
	cfg.LogClock = func() time.Time { return time.Now().Add(time.Duration(s.clockOffset.Load())) }
	cfg.Hostname, cfg.StateDir, cfg.Vote = s.name, p.stateDir(s), consensus.VoteAlways
	if s == p.mac {
		cfg.Vote, cfg.Given = consensus.VoteNever, "COMFYUME_VOTER=never\n" // A restore reads the saved settings.
	}
	if p.virtual {
		cfg.SiteListener, cfg.GatewayListener = p.listen(), p.listen()
	}
	cfg.Joined = p.fabric.Join(s.id, s.name, cfg.Tag())
	return cfg
}

func (p *serverPair) boot(s *pairedServer) {
	s.running = start(p.test, p.configOf(s))
	s.agent.AssumeAddressIsDown()
}

func (p *serverPair) kill(s *pairedServer) {
	p.fabric.Kill(s.id)
	s.cancel()
	p.test.Logf("%s stopped: %v", s.name, <-s.done) // It reports that its network has gone.
	s.cancel = nil
	s.running = nil
}

// use moves the class to a server, once that is ready.
func (p *serverPair) use(s *pairedServer) {
	p.test.Helper()
	p.backupsPage = backupsPage{s.running}
	until(p.t, s.name+" to be ready", func() bool { return s.agent.Health().Ready && p.tables().Level() == state.Level })
}

// awaitSync waits until both servers have the same history, and each has the other's files.
func (p *serverPair) awaitSync() {
	p.t.Helper()
	until(p.t, "the servers to agree", func() bool {
		a, b := p.server.core(), p.mac.core()
		return a.Raft.Lineage() == b.Raft.Lineage() && a.Raft.Leader() != "" && b.Raft.Leader() != "" && a.CaughtUp(p.t.Context()) == nil && b.CaughtUp(p.t.Context()) == nil
	})
	until(p.t, "the files to be copied", func() bool {
		a, _ := p.server.agent.Storage()
		b, _ := p.mac.agent.Storage()
		return len(a.StoredFiles(p.t.Context())) == len(b.StoredFiles(p.t.Context()))
	})
}

// insist repeats a request of the instructor's until it succeeds.
func (p *serverPair) insist(route string, body any) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		code, reply, _ := p.ask(http.MethodPost, p.site+"/api/"+route, "token", p.encode(body))
		if code == http.StatusOK {
			return
		} else if time.Now().After(deadline) {
			p.t.Fatalf("POST %s: %d %s", route, code, reply)
		}
	}
}

func (p *serverPair) backUpNow() { p.insist("backup/run", object{}) }

// beginTakeover returns what the dialog said about the backups.
func (p *serverPair) beginTakeover() string {
	p.t.Helper()
	p.backupsPage = backupsPage{p.mac.running}
	var plan admin.Forecast
	until(p.t, "Take over", func() bool { p.get(p.site+"/api/takeover", "token", &plan); return plan.Allowed })
	p.admin("takeover", object{})
	p.use(p.mac)
	return plan.NewerBackup
}

// takeOver is beginTakeover, and waits until the backups record it.
func (p *serverPair) takeOver() string {
	p.t.Helper()
	risk := p.beginTakeover()
	until(p.t, "the marker", func() bool {
		_, err := os.Stat(filepath.Join(p.folder, "generations", p.mac.core().Raft.Lineage().Generation.String()+".json"))
		return err == nil
	})
	return risk
}

func (p *serverPair) handBack() {
	p.t.Helper()
	p.use(p.mac)
	p.insist("takeover/hand-back", object{"skip_address": true})
	until(p.t, "the hand-back", func() bool { return p.server.leads() && p.server.core().Raft.Status().Voters() == 1 })
	p.use(p.server)
}

// restoreAs starts a new machine from the kit, without waiting for offline servers.
func (p *serverPair) restoreAs(s *pairedServer) (warning string) {
	p.t.Helper()
	path := filepath.Join(p.t.TempDir(), "kit.env")
	p.must(os.WriteFile(path, []byte(p.kit), 0o600))
	values, err := config.Load(map[string]string{"env-file": path, "state-dir": p.stateDir(s)}, nil)
	p.must(err)
	prepared, err := backups.RestoreMachine(p.t.Context(), values, "")
	p.must(err)
	p.must(os.WriteFile(filepath.Join(p.stateDir(s), "restore-skip-offline"), nil, 0o600))
	p.boot(s)
	return prepared.Warning
}

func (p *serverPair) shows(kind *condition.Kind) bool {
	return slices.ContainsFunc(p.view().Attention, kind.Is)
}

func (p *serverPair) await(kind *condition.Kind, shown bool) {
	p.t.Helper()
	until(p.t, fmt.Sprintf("%s to be shown: %t", kind.Code, shown), func() bool { time.Sleep(time.Second / 2); return p.shows(kind) == shown })
}
