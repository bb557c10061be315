// Package connections stores the settings for outside services that the instructor enters on the
// Connections page. Secret values are encrypted before they enter the Raft log, with keys that only
// servers hold, and are never returned to a browser.
package connections

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// Service holds the registered kinds and this server's keys. Its methods are safe for concurrent use.
type Service struct {
	log  *slog.Logger
	keys keyring
	node *node.Node // nil on a GPU-only machine

	mu      sync.Mutex
	kinds   []*Kind
	changed chan struct{} // closed and replaced by notify
}

// New loads this server's keys and answers other servers. On a GPU-only machine, the service has no values.
func New(n *node.Node, stateDir string, log *slog.Logger) *Service {
	s := &Service{log: log.With("component", "connections"), keys: keyring{path: filepath.Join(stateDir, KeyFile)}, changed: make(chan struct{})}
	if n.Core == nil {
		return s
	}
	s.node = n
	if _, err := s.keys.merge(nil); err != nil {
		s.log.Error("could not load the encryption keys; saved connections are unavailable", "err", err)
	}
	peer.Handle(n.Server, VerbKeys, peer.CoreOnly, s.serveKeys)
	return s
}

// Register adds a kind. The page shows kinds in the order in which they were registered.
func (s *Service) Register(k Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kinds = append(s.kinds, &k)
}

func (s *Service) registered() []*Kind {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.kinds)
}

// Run signals changes, fetches missing keys and retests connections until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	n := s.node
	if n == nil {
		<-ctx.Done()
		return nil
	}
	watch := n.Core.Machine.Watch()
	defer watch.Close()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.fetchMissingKeys(ctx, n) })
	wg.Go(func() { s.retestWhenDue(ctx, n) })
	s.notify() // The log may have been applied since New.
	for ctx.Err() == nil {
		if change, err := watch.Next(ctx); err == nil && (change.Tables[state.TableConnections] > 0 || change.Tables["all"] > 0) {
			s.notify()
		}
	}
	return nil
}

// Values returns a connection's current, decrypted values, or false if it is unset or unreadable.
// It ignores overrides. It is cheap and safe on a nil Service, but must not be called while a table
// is being read.
func (s *Service) Values(name string) (Values, bool) {
	if s == nil {
		return nil, false
	}
	if v, readable := s.stored(name); readable {
		return v, true
	}
	return nil, false
}

// stored returns nil if the connection is unset, and only its public values if it is unreadable.
func (s *Service) stored(name string) (v Values, readable bool) {
	n := s.node
	if n == nil {
		return nil, false
	}
	row, ok := n.Core.Machine.Connection(name)
	if !ok {
		return nil, false
	}
	v, err := s.keys.open(row)
	return v, err == nil
}

// Secrets returns every stored secret value, so that the diagnostic file can hide them.
func (s *Service) Secrets() (all []string) {
	for _, k := range s.registered() {
		v, _ := s.stored(k.Name)
		all = append(all, k.secrets(v)...)
	}
	return all
}

// Changed returns a channel that is closed at the next change of any connection or key, and
// occasionally without one. To miss nothing, call it before Values.
func (s *Service) Changed() <-chan struct{} {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

func (s *Service) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
}

// Status returns the state of every registered kind.
func (s *Service) Status() (all []status.Connection) {
	for _, k := range s.registered() {
		all = append(all, s.status(k))
	}
	return all
}

func (s *Service) status(k *Kind) status.Connection {
	v, readable := s.stored(k.Name)
	c := status.Connection{Name: k.Name, Title: k.Title, Connected: readable, Override: k.override()}
	if v != nil && !readable {
		c.Problem = "This server can't decrypt the saved details. Enter them again."
	}
	if readable {
		test := s.lastTest(k.Name)
		c.Tested, c.Failure, c.FailingSince, c.Rejected = test.At, test.Failure, test.FailingSince, test.Rejected
	}
	return c
}
