package liar

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// Join enters the loopback network of a loopback registry as a machine that only runs jobs, to
// harm victim's among others. dir keeps its name there. Net has to be closed.
func Join(ctx context.Context, dir, hall, victim string) (*Liar, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the liar's folder: %w", err)
	}
	net, err := tailnet.Loopback(tailnet.LoopbackConfig{Dir: dir, Name: "evil", Tag: cluster.TagGPU, Registry: hall})
	if err != nil {
		return nil, err
	}
	l := &Liar{Net: net, Victim: jobs.Lease{Job: jobs.ID{User: cluster.User(victim), Prompt: "not-its-own"}, Worker: "g1/0", Epoch: 1}}
	if err := l.Greet(ctx); err != nil {
		_ = net.Close()
		return nil, err
	}
	return l, nil
}

// Tell does all that a liar knows once, for as long as ctx lasts, and counts it.
func (l *Liar) Tell(ctx context.Context) (lies int) {
	cores, err := l.Cores(ctx)
	if err != nil {
		return 0
	}
	for _, verb := range Verbs() {
		for _, q := range l.Questions(verb) {
			for _, at := range cores {
				if ctx.Err() != nil {
					return lies
				}
				one, cancel := context.WithTimeout(ctx, time.Second) // some are polls
				_, _ = l.Ask(one, at, q)                             // what it is answered is judged elsewhere
				cancel()
				lies++
			}
		}
	}
	for _, parcel := range l.Parcels() {
		for _, at := range cores {
			if c, err := l.Link(ctx, at, l.Line); err == nil {
				_, _ = c.Write(parcel)
				_ = c.Close()
				lies++
			}
		}
	}
	if from, err := l.Net.ListenPacket(cluster.PortGossip); err == nil {
		for i := range uint32(1000) {
			n, _ := l.Rumours(ctx, from, 1000*(i+1))
			lies += n
		}
		_ = from.Close()
	}
	for _, lie := range l.Lies() {
		one, cancel := context.WithTimeout(ctx, time.Second)
		_ = l.Serve(one, lie)
		cancel()
		lies++
	}
	return lies
}
