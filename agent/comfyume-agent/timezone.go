package main

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
)

// timeZone returns the zone in which a command prints times: the workshop's, or this machine's if
// none is set or the agent does not answer. Printed times name their zone, so the fallback is
// never misread, and the command's own request reports an agent that is down. A command that
// reads a time takes the zone from the view instead, and fails without it.
func (c *client) timeZone(ctx context.Context) cluster.TimeZone {
	v, err := c.view(ctx)
	if err != nil {
		return cluster.TimeZone{}
	}
	return v.TimeZone()
}
