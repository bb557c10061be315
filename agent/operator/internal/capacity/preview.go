package capacity

import (
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// OrderedMachine returns the name of the machine that the renting/rent order with an ID rents.
func OrderedMachine(orderID string) string { return machineName(orderID) }

// PriceAt returns a type's last known price at a location, which can differ from its headline price.
func (c *Controller) PriceAt(typeName, location string, spot bool) jobs.Price {
	t, _ := c.snapshot().account.instanceType(typeName) // an unknown type has no price
	return jobs.Price{Hour: t.Price(location, spot), Currency: t.Currency}
}

// PreferredTypes lists the chosen types in the order in which a class would try them now.
func PreferredTypes(r operations.Renting) []string {
	return preferWorking(r.Settings.Types, r.Machines, world.Now())
}

// IsBeingDeleted reports whether a workshop machine is a rented one that has been released.
func IsBeingDeleted(r operations.Renting, member string) bool {
	return slices.ContainsFunc(r.Machines, func(row operations.Rented) bool {
		return !row.Stage.Active() && row.Stage != operations.StageDeleted && IsHost(member, row.Name)
	})
}
