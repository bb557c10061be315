package transfer

import (
	"context"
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
		if o.Proxies, err = maker(making, c.Blobs, o); err != nil {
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
