package gateway

import (
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
)

// StandaloneQueue returns a Queue that is configured with the released fields only.
func (g *Gateway) StandaloneQueue(waits func(string, jobs.ID, []string)) *prompts.Queue {
	return prompts.New(prompts.Config{
		Tables: g.cfg.Tables, Propose: g.cfg.Propose, Known: g.caps, Media: g.media, Jobs: g.reader, Waits: waits,
		MaxWaiting: g.cfg.MaxWaiting, Room: g.cfg.Room, QueueLimit: g.cfg.QueueLimit, Logger: g.log, Now: g.cfg.Now,
	})
}
