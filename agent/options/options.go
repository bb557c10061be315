// Package options is the settings that a class needs, the same on every node. What the
// instructor sets on the page holds at once and everywhere, and goes over what a node was
// started with until it is taken back. It promises that a value which makes no sense is
// refused in a sentence, and that one which only a newer version understands changes nothing.
package options

import (
	"cmp"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// The keys; those of settings that a node can be started with are called like those.
const (
	keyTemplates = "templates"
	keyFirst     = "default-template"
	keyWaiting   = "max-queue-depth"
	keyOutputs   = "retain-outputs"
	keyTemp      = "retain-temp"
	keyDomain    = "domain"
	keyTimeZone  = state.OptionTimeZone
)

// Options are the settings as they hold on this node.
type Options struct {
	// Switcher is nil without the gateway role. Set it before Join.
	Switcher *frontends.Switcher

	cfg    *config.Config
	covers func(name string) error
	node   atomic.Pointer[node.Node] // nil until Join
}

// New knows what the node was started with. covers refuses a web address for which this
// node's certificate is not.
func New(cfg *config.Config, covers func(name string) error) *Options {
	return &Options{cfg: cfg, covers: covers}
}

// settings are the workshop's own; none before Join, and on a node without the table.
func (o *Options) settings() state.Settings {
	if n := o.node.Load(); n != nil && n.Core != nil {
		return n.Core.Machine.Settings()
	}
	return state.Settings{}
}

// set is what the page has set, if this build understands it.
func (o *Options) set(key string) (string, bool) {
	v, ok := o.settings().Option(key)
	return v.Value, ok && readable(key, v.Value) && (key != frontends.Key || !o.hasFixedFrontend())
}

func (o *Options) text(key, started string) string {
	if v, ok := o.set(key); ok {
		return v
	}
	return started
}

func (o *Options) span(key string, started time.Duration) time.Duration {
	if v, ok := o.set(key); ok {
		d, _ := time.ParseDuration(v) // it is readable
		return d
	}
	return started
}

// TemplateDir is the folder of the workshop's workflows, "" = none.
func (o *Options) TemplateDir() string { return o.text(keyTemplates, o.cfg.Templates) }

// FirstTemplate is the workflow that opens first, "" = the usual one.
func (o *Options) FirstTemplate() string { return o.text(keyFirst, o.cfg.DefaultTemplate) }

// Domain is the name of the web address, "" = not known.
func (o *Options) Domain() string { return o.text(keyDomain, o.cfg.Domain) }

// TimeZone is the workshop's time zone. It is unset before Join.
func (o *Options) TimeZone() cluster.TimeZone {
	if n := o.node.Load(); n != nil {
		return n.TimeZone()
	}
	return cluster.TimeZone{}
}

// MaxWaiting is how many jobs may wait, 0 = any number.
func (o *Options) MaxWaiting() uint64 {
	if v, ok := o.set(keyWaiting); ok {
		n, _ := strconv.ParseUint(v, 10, 31) // it is readable
		return n
	}
	return o.cfg.MaxQueueDepth
}

// KeepTemp is how long previews are kept.
func (o *Options) KeepTemp() time.Duration {
	return cmp.Or(o.span(keyTemp, o.cfg.RetainTemp), 24*time.Hour)
}

// secondThoughts is how long nothing is deleted after somebody has changed how long results
// are kept: what has gone then has gone for good.
const secondThoughts = time.Hour

// KeepOutputs is how long results are kept, 0 = for ever.
func (o *Options) KeepOutputs() time.Duration {
	if v, _ := o.settings().Option(keyOutputs); cluster.Now().Sub(time.UnixMilli(v.At)) < secondThoughts {
		return 0
	}
	return o.span(keyOutputs, o.cfg.RetainOutputs)
}
