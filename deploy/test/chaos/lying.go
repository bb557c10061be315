package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/ahelme/comfyume/deploy/test/chaos/liar"
	"github.com/ahelme/comfyume/deploy/test/chaos/world"
)

// lying lets a class work while a machine that may only run jobs lies: it asks every
// verb of every node that holds the table, answers all that it is asked, reports,
// gossips and floods, and begins anew until every job is accepted.
func (u *unit) lying(ctx context.Context, w *world.World, r *result) error {
	if w.Tailnet() {
		return errors.New("the lying machine joins on the loopback network only: leave out NET")
	}
	if err := six(w, 0); err != nil {
		return err
	}
	if err := up(ctx, w, 3); err != nil {
		return err
	}
	before, err := histories(ctx, w)
	if err != nil {
		return err
	}
	victim, _ := user(0)
	l, err := liar.Join(ctx, filepath.Join(u.Root, "evil"), filepath.Join(u.Root, "hall"), victim)
	if err != nil {
		return err
	}
	defer l.Net.Close()
	x := w.Watch(3)
	life, end := context.WithCancel(ctx)
	defer end()
	knock(life, x, w.Those("gateway"))
	bounded, cancel := context.WithTimeout(ctx, time.Duration(u.Jobs)*jobsEvery+queueWithin)
	defer cancel()
	c := gather(bounded, u.Seed, u.Jobs, 0, doors(w.Nodes()...))
	lies, truth := context.WithCancel(bounded)
	told := make(chan int, 1)
	go func() {
		n := 0
		for lies.Err() == nil {
			n += l.Tell(lies)
		}
		told <- n
	}()
	c.queueing.Wait()
	truth()
	r.Faults = <-told
	c.endDocs()
	c.writing.Wait()
	end()
	r.gaps(w, x.End())
	c.judge(ctx, w, r)
	after, err := histories(ctx, w)
	if err != nil {
		return err
	}
	lost := 0
	for node, was := range before {
		if after[node] != was {
			lost++
			r.Violations++
			r.Why = append(r.Why, fmt.Sprintf("%s has left the table %s for %s", node, was, after[node]))
		}
	}
	r.Lines = append(r.Lines, fmt.Sprintf("lying lies=%d jobs=%d lost=%d violations=%d table_lost=%d max_unwritable_s=%.1f", r.Faults, r.Jobs, r.Lost, r.Violations, lost, r.Unwritable))
	return ctx.Err()
}

// histories are those that the nodes which hold the table are part of.
func histories(ctx context.Context, w *world.World) (map[string]string, error) {
	out := map[string]string{}
	for _, n := range w.Nodes() {
		if !n.Core() {
			continue
		}
		v, err := n.Status(ctx)
		if err != nil {
			return nil, err
		}
		out[n.Name] = v.Log.Generation
	}
	return out, nil
}
