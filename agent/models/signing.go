package models

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"golang.org/x/time/rate"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/peer"
)

const (
	verbSign  peer.Verb = "models/sign"
	verbRelay peer.Verb = "models/relay"

	signTimeout = 7 * time.Second // a machine waits eight for the leader
	// A hub counts each address against the account's quota, so a machine can't request them at will.
	signEvery, signBurst = 10 * time.Second, 20

	wholeHeader = "Whole-File" // of a relayed answer that starts at the file's first byte, whatever the range
)

// grant answers verbSign.
type grant struct {
	Address string            `cbor:"1,keyasint,omitempty"`
	Relay   bool              `cbor:"2,keyasint,omitempty"`
	Trouble catalogue.Trouble `cbor:"3,keyasint,omitempty"`
	Wait    time.Duration     `cbor:"4,keyasint,omitempty"`
}

// signedLink is the leader's state for a link that it opens for machines.
type signedLink struct {
	limit *rate.Limiter
	route *hub.Route // of relayed ranges
}

// orderedLink returns the row of a model that a machine has been told to download from its link. Machines
// name only the model, so they can't have the token used for a link of their choice.
func (m *Models) orderedLink(node cluster.NodeID, id catalogue.ID) (catalogue.Model, *signedLink, error) {
	if err := m.leads(); err != nil {
		return catalogue.Model{}, nil, err
	}
	row := m.node.Core.Machine.Catalogue().Model(id)
	if row.Wanted == 0 || !m.dispatcher.OrderedFromLink(node, id) {
		return catalogue.Model{}, nil, cluster.Errorf(cluster.Forbidden, "this machine has not been told to download that model")
	}
	link := hub.LinkOf(row)
	if row.Owner != "" || !m.hub.CanSign(link) {
		return catalogue.Model{}, nil, cluster.Errorf(cluster.NotFound, "the workshop has no token for that model")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.signed[link] == nil {
		m.signed[link] = &signedLink{rate.NewLimiter(rate.Every(signEvery), signBurst), hub.NewRoute()}
	}
	return row, m.signed[link], nil
}

func (m *Models) serveAddress(ctx context.Context, who peer.Who, id catalogue.ID) (grant, error) {
	row, state, err := m.orderedLink(who.Node, id)
	if err != nil {
		return grant{}, err
	}
	if !state.limit.Allow() {
		return grant{Wait: signEvery}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	address, err := m.hub.Sign(ctx, hub.LinkOf(row))
	wait, _ := errors.AsType[hub.Later](err)
	return grant{Address: address, Relay: errors.Is(err, hub.ErrNeedsRelay), Trouble: catalogue.TroubleOf(err), Wait: time.Duration(wait)}, nil
}

// requestAddress is a machine's hub.Signer.
func (m *Models) requestAddress(ctx context.Context, id catalogue.ID) (string, error) {
	var g grant
	switch err := m.atLeader(ctx, verbSign, id, &g); {
	case cluster.CodeOf(err) == cluster.NotFound: // also from a leader of an earlier release
		return "", hub.ErrNoToken
	case err != nil: // a new leader has yet to repeat the order
		return "", catalogue.NoAnswer
	case g.Relay:
		return "", hub.ErrNeedsRelay
	case g.Wait > 0:
		return "", hub.Later(g.Wait)
	case g.Trouble != "":
		return "", g.Trouble
	}
	return g.Address, nil
}

func (m *Models) serveRelay(w http.ResponseWriter, r *http.Request, who peer.Who) error {
	q := r.URL.Query()
	from, _ := strconv.ParseInt(q.Get("from"), 10, 64)
	to, _ := strconv.ParseInt(q.Get("to"), 10, 64)
	body, whole, err := m.relay(r.Context(), who.Node, catalogue.ID{Folder: q.Get("folder"), Name: q.Get("name")}, from, to)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set(wholeHeader, strconv.FormatBool(whole))
	_, _ = io.Copy(w, body) // the machine requests the rest of an answer that is cut short
	return nil
}

// relay opens a range of an ordered model at its link, with the token.
func (m *Models) relay(ctx context.Context, node cluster.NodeID, id catalogue.ID, from, to int64) (io.ReadCloser, bool, error) {
	row, state, err := m.orderedLink(node, id)
	if err != nil {
		return nil, false, err
	}
	if from < 0 || to <= from || to > row.Size {
		return nil, false, cluster.Errorf(cluster.Invalid, "invalid byte range")
	}
	body, whole, err := m.hub.Range(ctx, hub.LinkOf(row).Via(state.route), row.Size, from, to)
	if err != nil {
		// Conflict carries the Trouble's code back to the machine.
		return nil, false, cluster.Errorf(cluster.Conflict, "%s", string(catalogue.TroubleOf(err)))
	}
	return body, whole, nil
}

// requestRelay opens a range of a model through the leader, which may be this node.
func (m *Models) requestRelay(ctx context.Context, id catalogue.ID, from, to int64) (body io.ReadCloser, whole bool, err error) {
	query := url.Values{"folder": {id.Folder}, "name": {id.Name}, "from": {strconv.FormatInt(from, 10)}, "to": {strconv.FormatInt(to, 10)}}
	// The body outlives the call, so the request has the caller's context.
	err = m.node.Lead.Do(ctx, func(_ context.Context, leader cluster.NodeID, _ bool) (err error) {
		if leader == m.node.Self.ID {
			body, whole, err = m.relay(ctx, leader, id, from, to)
			return err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "/?"+query.Encode(), nil)
		if err != nil {
			return err
		}
		r, err := m.node.Client.Do(leader, verbRelay, req)
		if err == nil {
			body, whole = r.Body, r.Header.Get(wholeHeader) == "true"
		}
		return err
	})
	switch cluster.CodeOf(err) {
	case cluster.Conflict:
		err = catalogue.Trouble(cluster.MessageOf(err))
	case cluster.NotFound:
		err = catalogue.Gated
	}
	return body, whole, err
}
