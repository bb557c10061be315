package options

import (
	"net/http"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/ui"
)

// Listed is the answer to both requests.
type Listed struct {
	Settings []Setting `json:"settings"`
}

// Room answers the page and the command line:
//
//	GET  /api/settings                 the list
//	POST /api/settings {"key","value"} changes one and answers the list; "" = back to what nodes were started with
func (o *Options) Room() ui.Room {
	return ui.Room{
		"GET /api/settings": func(w http.ResponseWriter, _ *http.Request) { o.answer(w, o.here()) },
		"POST /api/settings": func(w http.ResponseWriter, r *http.Request) {
			var in struct {
				Key   string `json:"key"`
				Value string `json:"value"`
			}
			err := o.here()
			if err == nil {
				err = site.Decode(w, r, &in)
			}
			if err == nil {
				err = o.Set(r.Context(), in.Key, strings.TrimSpace(in.Value))
			}
			o.answer(w, err)
		},
	}
}

func (o *Options) answer(w http.ResponseWriter, err error) {
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, Listed{o.List()})
}

// here refuses on a node without the table.
func (o *Options) here() error {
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
