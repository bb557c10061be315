package options

import (
	"context"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/ui"
)

// Listed is the answer to both requests.
type Listed struct {
	Settings []Setting `json:"settings"`
}

type change struct {
	Key   string `json:"key"`
	Value string `json:"value"` // empty restores the value that the machines were started with
	// Check only validates the value, so that a form can be refused before any of it is saved.
	Check bool `json:"check"`
}

// Operations returns those for the workshop settings.
func (o *Options) Operations() api.Table {
	list := func(context.Context) (Listed, error) { return Listed{o.List()}, nil }
	set := func(ctx context.Context, in change) (Listed, error) {
		err := o.Set(ctx, in.Key, strings.TrimSpace(in.Value), in.Check)
		return Listed{o.List()}, err
	}
	return api.Table{
		api.Op("settings.list", "GET /api/settings", api.Settings, api.Get(list), "List the workshop settings."),
		api.Op("settings.set", "POST /api/settings", api.Settings, api.JSON(set), "Change one setting.", &state.SetOption{}).Needs("key"),
	}.Requiring(o.here)
}

// Room returns the dashboard's routes from Operations.
func (o *Options) Room() ui.Room { return o.Operations().Room() }

// here refuses on a node without the table.
func (o *Options) here(context.Context) error {
	if n := o.node.Load(); n == nil || n.Core == nil {
		return cluster.Errorf(cluster.Forbidden, "Workshop settings aren't available on a GPU-only machine. Use a server instead (%s).", cure.SeeNodes.Say())
	}
	return nil
}

// Shown are all settings of this node as they hold, for config show.
func (o *Options) Shown() (out []config.ShownSetting) {
	for _, s := range o.cfg.Shown {
		if v, ok := o.set(s.Name); ok {
			by, _ := o.settings().Option(s.Name)
			s.Value, s.Origin, s.Key = v, config.FromPage, "by "+by.Actor
		}
		out = append(out, s)
	}
	return out
}
