package agent

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/options"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// siteStage adds this machine's own web server.
type siteStage struct {
	*storageStage
	options    *options.Options // only the flags, until openCluster
	localNames sitename.Names
	site       *site.Site
	service    *life.Service
}

// startSite comes before anything slow, so that people and the service manager can follow the start.
func startSite(a *storageStage) (*siteStage, error) {
	settings := options.New(&a.cfg, a.certificateFits)
	names := site.Names(&a.cfg)
	names.Domain = settings.Domain
	server, err := site.New(&a.cfg, names)
	if err != nil {
		return nil, err
	}
	service := &life.Service{Log: a.log, Tell: a.cfg.Notify, Watch: a.cfg.Watchdog, State: server.InWords, Alive: server.Alive}
	a.stack.Run("site", server.Run)
	a.stack.Run("service manager", service.Run)
	a.stack.Run("orphans", func(ctx context.Context) error { return sandbox.Reap(ctx, 10*time.Second) })
	next := &siteStage{storageStage: a, options: settings, localNames: names, site: server, service: service}
	return next, next.announce()
}

// announce leaves the site's address where the command line looks for it.
func (a *siteStage) announce() error {
	path := filepath.Join(a.cfg.StateDir, site.AddressFile)
	address := a.site.Ln.Addr().String() + "\n"
	write := func() error { return folder.Write(path, []byte(address)) }
	err := write()
	if err != nil && !folder.IsFull(err) {
		return err
	}
	a.stack.Push("site address file", func(context.Context) error {
		if now, err := os.ReadFile(path); err != nil || string(now) != address {
			return nil // another agent's by now, or gone
		}
		return os.Remove(path)
	})
	if err != nil {
		a.log.Warn("the disk is full, so commands may not find this agent until there is space; use the dashboard", "err", err)
		a.stack.Run("site address", func(ctx context.Context) error {
			if pollUntil(ctx, func() bool { return write() == nil }) {
				<-ctx.Done()
			}
			return nil
		})
	}
	forget, err := site.Register(a.cfg.StateDir)
	if err != nil {
		a.log.Warn("could not register this agent; commands will need --state-dir to find it", "err", err)
		return nil
	}
	a.stack.Push("agent registration", func(context.Context) error { return forget() })
	return nil
}
