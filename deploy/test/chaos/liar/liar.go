// Package liar is a machine that only runs jobs and does whatever may harm the
// others: it calls every verb with hostile arguments, answers every question with
// hostile answers, forges gossip, reports and events, and floods. It promises to use
// nothing but its own place on the network, and to name each thing that it does. It
// refuses to judge: who runs it looks at the workshop.
//
//	liar.go       one liar, its questions      questions.go  by verb
//	answers.go    what it answers others       wire.go       links and gossip
//	tell.go       all of it, on a workshop of processes
package liar

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// Marker stands in every text of a liar's. Where a person reads it, it must be
// marked as this machine's words.
const Marker = "0900-LIAR"

// Headers of requests between nodes.
const (
	headerCluster    = "Comfyume-Cluster"
	headerGeneration = "Comfyume-Generation"
	headerLeader     = "Comfyume-Leader"
)

// Liar is one.
type Liar struct {
	Net tailnet.Network
	// Victim is a job that another machine has, and Held one that this one has.
	Victim, Held jobs.Lease
	Blob         cluster.Ref // somebody's file
	Line         cluster.Lineage
}

// Cores are the nodes that hold the table, as the network lists them.
func (l *Liar) Cores(ctx context.Context) ([]tailnet.Peer, error) {
	all, err := l.Net.Peers(ctx)
	return slices.DeleteFunc(all, func(p tailnet.Peer) bool { return !p.Online || !slices.Contains(p.Tags, cluster.TagCore) }), err
}

// Greet learns which workshop there is.
func (l *Liar) Greet(ctx context.Context) error {
	cores, err := l.Cores(ctx)
	for _, p := range cores {
		r, e := l.Ask(ctx, p, Question{Verb: "hello", Body: []byte{0xa0}})
		if e != nil {
			err = errors.Join(err, e)
			continue
		}
		g, e := cluster.ParseGeneration(r.Header.Get(headerGeneration))
		if l.Line = (cluster.Lineage{Cluster: cluster.WorkshopID(r.Header.Get(headerCluster)), Generation: g}); e == nil && l.Line.Cluster != "" {
			return nil
		}
	}
	return errors.Join(errors.New("no node told which workshop there is"), err)
}

// Question is one call of a verb.
type Question struct {
	Verb   string
	What   string // it tries
	Method string // "" = POST
	Query  url.Values
	Body   []byte
	Size   int64           // of a body that is made up as it is sent, instead of Body
	Line   cluster.Lineage // that it claims to be of; zero: the right one
}

// Answer is what came back.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// askWithin bounds a question: some are polls.
const askWithin = 15 * time.Second

// Ask puts a question to a node.
func (l *Liar) Ask(ctx context.Context, to tailnet.Peer, q Question) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	t := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return l.Net.Dial(ctx, fmt.Sprintf("%s:%d", to.Addr, cluster.PortSite))
	}}
	defer t.CloseIdleConnections()
	body := io.Reader(bytes.NewReader(q.Body))
	if q.Size > 0 {
		body = io.LimitReader(endless{}, q.Size)
	}
	if q.Method == "" {
		q.Method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(ctx, q.Method, "http://x/peer/"+q.Verb+"?"+q.Query.Encode(), body)
	if err != nil {
		return Answer{}, err
	}
	if q.Line == (cluster.Lineage{}) {
		q.Line = l.Line
	}
	r.Header.Set(headerCluster, string(q.Line.Cluster))
	r.Header.Set(headerGeneration, q.Line.Generation.String())
	resp, err := (&http.Client{Transport: t}).Do(r)
	if err != nil {
		return Answer{}, err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	return Answer{resp.StatusCode, resp.Header, raw}, err
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// raw is a value on the wire.
func raw(v any) []byte {
	b, err := cluster.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("liar: %v", err)) // what it says is written down here
	}
	return b
}
