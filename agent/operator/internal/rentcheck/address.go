package rentcheck

import (
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
)

// CheckAddress tests the public address, from which a rented machine downloads the agent. It
// returns why a check can't start, or else a warning that an order has to confirm.
func (c *Checker) CheckAddress(ctx context.Context) (failure, warning string) {
	if c.Address == nil {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // Another server waits 8 seconds for the leader.
	defer cancel()
	for _, r := range c.Address.Probe(ctx) {
		switch {
		case r.Failed():
			return fmt.Sprintf("Fix the workshop's address before renting: %s. %s", r.Detail, r.Kind.Admin.Say()), ""
		case r.Kind == condition.AddressUnconfirmed:
			return "", fmt.Sprintf("The workshop's address couldn't be checked: %s. If it doesn't open from the internet, you will pay for a machine that can't join.", r.Detail)
		}
	}
	return "", ""
}

func (c *Checker) requireAddress(ctx context.Context, o orders.Check) error {
	switch failure, warning := c.CheckAddress(ctx); {
	case failure != "":
		return cluster.Errorf(cluster.Conflict, "%s", failure)
	case warning != "" && !o.Confirm:
		return cluster.Errorf(cluster.Conflict, "%s Nothing was rented. Start the check again and confirm this warning.", warning)
	}
	return nil
}
