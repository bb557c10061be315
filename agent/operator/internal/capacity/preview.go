package capacity

import "github.com/ahelme/comfyume/cluster/jobs"

// OrderedMachine returns the name of the machine that the renting/rent order with an ID rents.
func OrderedMachine(orderID string) string { return machineName(orderID) }

// PriceAt returns a type's last known price at a location, which can differ from its headline price.
func (c *Controller) PriceAt(typeName, location string, spot bool) jobs.Price {
	t, _ := c.snapshot().account.instanceType(typeName) // an unknown type has no price
	return jobs.Price{Hour: t.Price(location, spot), Currency: t.Currency}
}
