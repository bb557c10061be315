package operations

import (
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// ManagedDeployment is the first of the container deployments that the workshop creates for itself. It is recorded
// before the deployment, its secret or its key is created, and cleared once all have been removed.
type ManagedDeployment struct {
	Name       string `cbor:"1,keyasint,omitempty"`
	KeyExpires int64  `cbor:"2,keyasint,omitempty"` // of the replicas' tailnet key
}

// ReplicaPrefix starts the name under which a replica of the managed deployment joins.
const ReplicaPrefix = "comfyume-replica-"

// ReplicaName starts the name of a container's replica, which adds a hyphen and a new suffix at each start.
func (r Rented) ReplicaName() string {
	return ReplicaPrefix + strings.TrimPrefix(r.Name, "comfyume-gpu-")
}

// ContainersLevel is the first level at which the workshop can manage a deployment.
const ContainersLevel = 15

const kindSetManagedDeployment cluster.Kind = 912

// SetManagedDeployment replaces Renting.Managed.
type SetManagedDeployment struct{ ManagedDeployment }

// Kind of SetManagedDeployment.
func (SetManagedDeployment) Kind() cluster.Kind { return kindSetManagedDeployment }
