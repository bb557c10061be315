package transfer

import (
	"context"
	"io"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
)

// MakeProxies puts what pages show in place of a result into blobs; proxies.Maker has one.
type MakeProxies func(ctx context.Context, blobs blob.Store, of files.NewOutput) (files.Proxies, error)

// How long the end of a job waits for proxies: one may take a while, but a batch of hundreds of
// pictures gets posters for the first only.
const (
	beginProxiesFor = 5 * time.Second
	proxiesWithin   = time.Minute
)

// AddProxies gives the saved results their posters and proxies. It is for when the GPU is free and
// pages have the results. Nothing depends on it, so what goes wrong is only logged.
func (c *Carrier) AddProxies(ctx context.Context, maker MakeProxies) {
	making, cancel := context.WithTimeout(ctx, proxiesWithin)
	defer cancel()
	keeping, cancel := context.WithTimeout(ctx, 2*proxiesWithin)
	defer cancel()
	began := time.Now()
	var with []files.NewOutput
	for _, o := range c.entered {
		if maker == nil || o.Area != files.Output || c.Stopping() || time.Since(began) > beginProxiesFor {
			continue
		}
		var err error
		if o.Proxies, err = maker(making, heldStore{c.Blobs, c.held}, o); err != nil {
			c.Log.Info("a result has no poster or proxy", "item", o.Item, "err", err)
		}
		for _, ref := range o.Proxies.Refs() {
			if err := c.Depot.Keep(keeping, c.Lease, ref); err != nil {
				c.Log.Info("a poster or proxy was not kept", "item", o.Item, "err", err)
				o.Proxies = files.Proxies{}
			}
		}
		if o.Proxies.Poster != "" {
			with = append(with, o)
		}
	}
	if len(with) == 0 {
		return
	}
	if _, err := c.Enter(keeping, with); err != nil {
		c.Log.Info("posters and proxies were not entered", "err", err)
	}
}

// maxHeld bounds the open files of one job.
const maxHeld = 100

// hold keeps a result open for AddProxies: a GPU-only machine removes it as soon as another keeps it.
func (c *Carrier) hold(ctx context.Context, ref blob.Ref) {
	if c.held == nil {
		c.held = map[blob.Ref]blob.File{}
	}
	if c.held[ref] != nil || len(c.held) >= maxHeld {
		return
	}
	if f, err := c.Blobs.Open(ctx, ref); err == nil {
		c.held[ref] = f
	}
}

// LetGo closes the job's results. It must be called when the job is over.
func (c *Carrier) LetGo() {
	for _, f := range c.held {
		_ = f.Close() // only read
	}
	c.held = nil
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
