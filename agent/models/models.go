// Package models joins a node to the workshop's model files: the leader's dispatcher, a GPU machine's
// library, a gateway's templates and store. It promises that whichever node is asked, the leader answers,
// and that a machine which only runs jobs speaks of itself alone. It refuses to decide who fetches what
// (roles/library/dispatch), and to touch a model's folder (roles/library).
package models

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/modelbucket"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

const (
	verbReport peer.Verb = "models/report"
	verbBytes  peer.Verb = "models/bytes"
	verbDo     peer.Verb = "models/do"
)

// Models is one node's part.
type Models struct {
	node       *node.Node
	hub        *hub.Client
	settings   hub.Accounts // its tokens take precedence over saved ones
	saved      atomic.Pointer[func(hub.Service) string]
	bucket     *modelbucket.Source // may be nil
	rejected   sync.Map            // by hub.Service, the token that it last refused
	asked      sync.Map            // by hub.Service, the token that it was asked about during its current refusals
	log        *slog.Logger
	dispatcher dispatch.Dispatcher
	called     atomic.Bool   // a machine has tried to report
	current    atomic.Uint64 // the term in which this node, leading, has found its table to be the newest

	mu      sync.Mutex
	library *library.Library // nil on a node without model folders
	signed  map[hub.Link]*signedLink
}

func newModels(cfg *config.Config, n *node.Node, bucket *modelbucket.Source) *Models {
	m := &Models{node: n, bucket: bucket, log: cfg.Logger.With("component", "models"), signed: map[hub.Link]*signedLink{}}
	m.settings = hub.Accounts{
		HuggingFace: hub.Account{Token: string(cfg.HFToken), Mirror: cfg.HuggingFaceURL},
		Civitai:     hub.Account{Token: string(cfg.CivitaiToken), Mirror: cfg.CivitaiURL},
	}
	m.hub = hub.NewWithAccounts(m.accounts)
	peer.HandleStream(n.Server, verbBytes, peer.Workers, m.serveBytes)
	if n.Core == nil {
		return m
	}
	n.Core.Arrival.Store(new(func(model string) (string, time.Time) { return m.dispatcher.Arrival(World(n), model) }))
	n.Core.HasHubToken.Store(new(func(link string) bool { return m.hub.HasToken(hub.Link{URL: link, Tokens: true}) }))
	n.Core.HubSite.Store(new(m.site))
	peer.Handle(n.Server, verbReport, peer.Workers, m.hear)
	peer.Handle(n.Server, verbSign, peer.Workers, m.serveAddress)
	peer.Handle(n.Server, verbSignBucket, peer.Workers, m.serveBucketAddress)
	peer.HandleStream(n.Server, verbRelay, peer.Workers, m.serveRelay)
	peer.Handle(n.Server, verbDo, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in deed) (status.Models, error) {
		if err := m.leads(); err != nil {
			return status.Models{}, err
		}
		return m.do(cluster.ActedBy(ctx, in.Actor), in.ModelAction)
	})
	return m
}

type deed struct {
	status.ModelAction
	Actor string
}

// Do has the leader do what a button or a command asks for, audited under ctx's actor.
func (m *Models) Do(ctx context.Context, a status.ModelAction) (out status.Models, err error) {
	if m.node.Core == nil {
		return out, cluster.Errorf(cluster.Forbidden, "Models can't be viewed or managed on a GPU-only machine. Use a server instead (%s).", cure.SeeNodes.Say())
	}
	err = m.atLeader(ctx, verbDo, deed{a, cluster.Actor(ctx)}, &out)
	out.Models = append([]status.Model{}, out.Models...)
	return out, err
}

// All is the whole catalogue.
func (m *Models) All(ctx context.Context) (status.Models, error) {
	return m.Do(ctx, status.ModelAction{Verb: "show"})
}

func (m *Models) atLeader(ctx context.Context, v peer.Verb, in, out any) error {
	return m.node.Lead.Do(ctx, func(ctx context.Context, leader cluster.NodeID, _ bool) error {
		return m.node.Client.Call(ctx, leader, v, in, out)
	})
}

// Library makes this machine's, with the ways to other nodes filled in.
func (m *Models) Library(cfg library.Config) *library.Library {
	cfg.Node, cfg.Hub, cfg.Peer, cfg.Logger = m.node.Self.ID, m.hub, m.bytesOf, m.log
	cfg.Sign, cfg.Relay, cfg.SignBucket = m.requestAddress, m.requestRelay, m.requestBucketAddress
	cfg.Leader = func(ctx context.Context, r library.Report) (o library.Orders, err error) {
		err = m.atLeader(ctx, verbReport, r, &o)
		return o, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.library = library.New(cfg)
	return m.library
}

// bytesOf opens a range of a model at a node, which may be this one.
func (m *Models) bytesOf(ctx context.Context, at cluster.NodeID, sum cluster.Ref, from, to int64) (io.ReadCloser, error) {
	if at == m.node.Self.ID {
		r, w := io.Pipe()
		go func() { w.CloseWithError(m.send(ctx, w, sum, from, to)) }() // it ends with r or ctx
		return r, nil
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("/?sha256=%s&from=%d&to=%d", sum, from, to), nil)
	if err != nil {
		return nil, err
	}
	r, err := m.node.Client.Do(at, verbBytes, req)
	if err != nil {
		return nil, err
	}
	return r.Body, nil
}

func (m *Models) serveBytes(w http.ResponseWriter, r *http.Request, _ peer.Who) error {
	q := r.URL.Query()
	from, _ := strconv.ParseInt(q.Get("from"), 10, 64)
	to, _ := strconv.ParseInt(q.Get("to"), 10, 64)
	if from < 0 || to <= from {
		return cluster.Errorf(cluster.Invalid, "invalid byte range")
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if err := m.send(r.Context(), w, cluster.Ref(q.Get("sha256")), from, to); cluster.CodeOf(err) == cluster.NotFound {
		return err
	}
	return nil // an answer that is cut short is asked for again; an error's words would pass for the model's bytes
}

// send takes a model out of this machine's folders, else out of the workshop's files: of those only
// models, since whoever asks may be a rented machine.
func (m *Models) send(ctx context.Context, w io.Writer, sum cluster.Ref, from, to int64) error {
	m.mu.Lock()
	l := m.library
	m.mu.Unlock()
	if l != nil {
		if err := l.Send(ctx, w, sum, from, to); cluster.CodeOf(err) != cluster.NotFound {
			return err
		}
	}
	core := m.node.Core
	if core == nil || core.Mirror == nil || !slices.Contains(core.Machine.Catalogue().Refs(), sum) {
		return cluster.Errorf(cluster.NotFound, "this model is not stored on this machine")
	}
	f, err := core.Mirror.Open(ctx, sum)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(w, io.NewSectionReader(f, from, to-from)); err != nil {
		return catalogue.NoAnswer
	}
	return nil
}
