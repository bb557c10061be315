package capacity

import (
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
)

// OrderedMachine returns the name of the machine that the renting/rent order with an ID rents.
func OrderedMachine(orderID string) string { return machineName(orderID) }

// IsBeingDeleted reports whether a workshop machine is a rented one that has been released.
func IsBeingDeleted(r operations.Renting, member string) bool {
	return slices.ContainsFunc(r.Machines, func(row operations.Rented) bool {
		return !row.Stage.Active() && row.Stage != operations.StageDeleted && row.Hosts(member)
	})
}
