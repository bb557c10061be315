package takes

import (
	"github.com/ahelme/comfyume/roles/gateway/internal/sequence"
	"github.com/ahelme/comfyume/roles/gateway/internal/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// shotIndex returns the configured index, or a new one.
func shotIndex(cfg Config) *shots.Index {
	if cfg.Shots != nil {
		return cfg.Shots
	}
	own := shots.Config{Takes: cfg.Tables.Takes, Sources: cfg.Documents.Sources}
	if table, ok := cfg.Tables.(sequence.JobTable); ok {
		own.Jobs = table.Jobs
	}
	return shots.New(own)
}

// names returns the caller's shots.
func (d *Desk) names(c *web.Call) *shots.List { return d.shots.Of(c, c.User) }
