package transfer

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
)

// MakeProxies puts what pages show in place of a result into blobs; proxies.Maker has one.
type MakeProxies func(ctx context.Context, blobs blob.Store, of files.NewOutput) (files.Proxies, error)

// These bound how long a job's posters and proxies may take.
const (
	proxiesWithin = time.Minute      // shared by all results
	posterWithin  = 20 * time.Second // for each video and first image, even after the shared time is spent
	laterImageFor = 5 * time.Second  // later images of a batch are started for this long
	keepWithin    = 2 * time.Minute  // for storing what was made of one result
)

// maxPerPriority bounds how many results of each priority one job holds open and converts.
const maxPerPriority = 100

// AddProxies gives the saved results their posters and proxies: first every video, then the first
// image of each series, then as many other images as time allows. It is for when the GPU is free
// and pages have the results. Nothing depends on it, so what goes wrong is only logged.
func (c *Carrier) AddProxies(ctx context.Context, maker MakeProxies) {
	if maker == nil {
		return
	}
	ranks, queues := ranking{}, map[priority][]files.NewOutput{}
	for _, o := range c.entered {
		if o.Area != files.Output {
			continue
		}
		if p := ranks.add(o); len(queues[p]) < maxPerPriority {
			queues[p] = append(queues[p], o)
		}
	}
	deadline := time.Now().Add(proxiesWithin)
	var with []files.NewOutput
	add := func(o files.NewOutput, within time.Duration) {
		if c.Stopping() || ctx.Err() != nil {
			return
		}
		if o.Proxies = c.makeProxies(ctx, maker, o, within); o.Proxies.Poster != "" {
			with = append(with, o)
		}
	}
	for _, o := range slices.Concat(queues[videoResult], queues[firstImage]) {
		add(o, max(time.Until(deadline), posterWithin))
	}
	began := time.Now()
	for _, o := range queues[laterImage] {
		if !ranks.isLongSequence(o) && time.Since(began) <= laterImageFor && time.Now().Before(deadline) {
			add(o, time.Until(deadline))
		}
	}
	if len(with) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, keepWithin)
	defer cancel()
	attach := c.Attach
	if attach == nil {
		attach = c.Enter
	}
	if _, err := attach(ctx, with); err != nil {
		c.Log.Info("could not attach posters and proxies to the job's results", "err", err)
	}
}

// makeProxies makes and stores the poster and proxy of one result. A proxy that fails does not cost the poster.
func (c *Carrier) makeProxies(ctx context.Context, maker MakeProxies, o files.NewOutput, within time.Duration) files.Proxies {
	making, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	blobs, depot := c.direct()
	made, err := maker(making, heldStore{blobs, c.held}, o)
	if err != nil {
		c.Log.Info("could not create a poster or proxy for a result", "item", o.Item, "err", err)
	}
	keeping, cancel := context.WithTimeout(ctx, keepWithin)
	defer cancel()
	for _, ref := range made.Refs() {
		if err := depot.Keep(keeping, c.Lease, ref); err != nil {
			c.Log.Info("could not store a poster or proxy", "item", o.Item, "err", err)
			if ref == made.Poster {
				return files.Proxies{}
			}
			made.Proxy = ""
		}
	}
	return made
}

// hold keeps a result open for AddProxies: a GPU-only machine removes it as soon as another keeps it.
func (c *Carrier) hold(ctx context.Context, o files.NewOutput) {
	if o.Area != files.Output {
		return
	}
	if c.held == nil {
		c.held, c.ranking, c.heldCount = map[blob.Ref]blob.File{}, ranking{}, map[priority]int{}
	}
	p := c.ranking.add(o)
	if c.held[o.Ref] != nil || c.heldCount[p] >= maxPerPriority {
		return
	}
	if f, err := c.Blobs.Open(ctx, o.Ref); err == nil {
		c.held[o.Ref] = f
		c.heldCount[p]++
	}
}

// LetGo closes the job's results and releases its footage. It must be called when the job is over.
func (c *Carrier) LetGo() {
	for _, f := range c.held {
		_ = f.Close() // only read
	}
	c.held = nil
	c.ReleaseFootage()
}

// ReleaseFootage releases the job's footage. It may be called while AddProxies runs.
func (c *Carrier) ReleaseFootage() {
	for _, release := range c.releaseFootage {
		release()
	}
	c.releaseFootage = nil
}

// heldStore also opens what is held.
type heldStore struct {
	blob.Store
	held map[blob.Ref]blob.File
}

func (s heldStore) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	if f := s.held[ref]; f != nil {
		return struct {
			*io.SectionReader
			io.Closer
		}{io.NewSectionReader(f, 0, f.Size()), io.NopCloser(nil)}, nil
	}
	return s.Store.Open(ctx, ref)
}
