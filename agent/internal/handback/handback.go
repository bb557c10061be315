// Package handback returns a class from the standby to the main server. The standby keeps serving
// until that server has the data and files and its address works, and then gives it a vote.
// consensus.Plan moves the lead from there. A request survives a restart of either machine.
package handback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

const verb peer.Verb = "hand-back"

const requestFile = "hand-back.json"

// Status describes a takeover, and any hand-back that is in progress.
type Status struct {
	TakenOver bool   `json:"taken_over"`
	Standby   string `json:"standby"`
	Server    string `json:"server"`  // the server that can take the class back, if one is online
	Address   string `json:"address"` // the usual one
	Missing   int    `json:"missing"` // files that the standby doesn't have
	Pending   bool   `json:"pending"`
	Waiting   string `json:"waiting"` // what a pending hand-back is doing
	// AddressFailed is set while only the usual address is holding the hand-back up.
	AddressFailed bool `json:"address_failed"`
}

// Request starts, changes or cancels a hand-back.
type Request struct {
	Cancel      bool `json:"cancel,omitempty"`
	SkipAddress bool `json:"skip_address,omitempty"` // continue even if the standby can't confirm the usual address
}

// order is a request as it is forwarded and stored. Without a Request, it only asks for the status.
type order struct {
	Request *Request
	Actor   string
	Lineage cluster.Lineage // of the takeover that it ends
}

// Service runs hand-backs on a standby. Other servers forward requests to it.
type Service struct {
	cfg     *config.Config
	node    *node.Node
	address publicaddress.Checker
	log     *slog.Logger

	mu      sync.Mutex
	pending *order
	blocker error

	// Only Run uses these.
	confirmed   map[cluster.Ref]bool
	confirmedOn string // the incarnation of the server that has them
}

// New returns a service that resumes any stored request when it runs.
func New(cfg *config.Config, n *node.Node, address publicaddress.Checker) *Service {
	s := &Service{cfg: cfg, node: n, address: address, log: cfg.Logger.With("component", "handback")}
	if n.Core == nil {
		return s
	}
	peer.Handle(n.Server, verb, peer.CoreOnly, func(_ context.Context, _ peer.Who, o order) (Status, error) { return s.handle(o) })
	var stored order
	raw, err := os.ReadFile(s.path())
	if err == nil {
		err = json.Unmarshal(raw, &stored)
	}
	if err == nil && stored.Request != nil {
		s.pending = &stored
	} else if !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("could not resume the hand-back; start it again", "err", err)
	}
	return s
}

func (s *Service) path() string { return filepath.Join(s.cfg.StateDir, requestFile) }

// Operations returns the service's part of the admin API.
func (s *Service) Operations() api.Table {
	return api.Table{
		api.Op("recovery.status", "GET /api/takeover/status", api.Machines, api.Get(s.Status), "Get the state of a takeover and its hand-back."),
		api.Op("recovery.hand-back", "POST /api/takeover/hand-back", api.Machines, api.JSON(s.Submit),
			"Start or cancel handing the class back to the main server.", state.HandedBack("")),
	}
}

// Status asks the standby. It is empty if none is online.
func (s *Service) Status(ctx context.Context) (Status, error) { return s.forward(ctx, order{}) }

// Submit records a request at the standby, and returns without waiting for the hand-back.
func (s *Service) Submit(ctx context.Context, in Request) (Status, error) {
	return s.forward(ctx, order{Request: &in, Actor: cluster.Actor(ctx)})
}

func (s *Service) forward(ctx context.Context, o order) (out Status, err error) {
	n := s.node
	if n.Core == nil {
		return out, cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine. Use a server's dashboard.")
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, id := range append([]cluster.NodeID{n.Core.Raft.Leader(), n.Self.ID}, n.Gateways()...) {
		if n.IsStandby(id) && n.Here(id) {
			err = n.Client.Call(ctx, id, verb, o, &out)
			return out, err
		}
	}
	if o.Request != nil {
		err = errNotTakenOver
	}
	return out, err
}

var errNotTakenOver = cluster.Errorf(cluster.Conflict, "No standby has taken over, so there is nothing to hand back.")

func (s *Service) handle(o order) (out Status, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.node
	if !n.IsStandby(n.Self.ID) {
		return out, errNotTakenOver
	}
	server, _, online := n.MainServer()
	switch {
	case o.Request == nil:
	case !n.Core.Raft.Leads():
		err = errNotTakenOver
	case n.Core.Raft.Status().Voters() > 1:
		err = cluster.Errorf(cluster.Conflict, "The class is already switching to the main server.")
	case o.Request.Cancel:
		err = s.store(nil)
	case !online:
		err = cluster.Errorf(cluster.Conflict, "The main server is offline. Restart or replace it first.")
	default:
		o.Lineage = n.Lineage()
		err = s.store(&o)
	}
	out = Status{
		TakenOver: n.TakenOver(), Standby: n.Self.Name, Server: server.Name,
		Address: n.UsualAddress(), Missing: n.Core.Mirror.Missing(), Pending: s.pending != nil,
	}
	if s.blocker != nil {
		out.Waiting = s.blocker.Error()
		_, out.AddressFailed = errors.AsType[addressError](s.blocker)
	}
	return out, err
}

// store replaces the pending request. The lock is held.
func (s *Service) store(o *order) error {
	raw, err := json.Marshal(o)
	if o == nil {
		err = os.RemoveAll(s.path())
	} else if err == nil {
		err = folder.Write(s.path(), raw)
	}
	if err != nil && !folder.IsFull(err) { // A full disk is a reason to hand back.
		return fmt.Errorf("could not save the hand-back request: %w", err)
	}
	s.pending, s.blocker = o, nil
	return nil
}
