package operations

import "github.com/ahelme/comfyume/cluster"

// ManagedDeployment is the container deployment that the workshop creates for itself. It is recorded
// before the deployment, its secret or its key is created, and cleared once all have been removed.
type ManagedDeployment struct {
	Name       string `cbor:"1,keyasint,omitempty"`
	KeyExpires int64  `cbor:"2,keyasint,omitempty"` // of the replicas' tailnet key
}

// ReplicaPrefix starts the name under which a replica of the managed deployment joins.
const ReplicaPrefix = "comfyume-replica-"

// ContainersLevel is the first level at which the workshop can manage a deployment.
const ContainersLevel = 15

const kindSetManagedDeployment cluster.Kind = 912

// SetManagedDeployment replaces Renting.Managed.
type SetManagedDeployment struct{ ManagedDeployment }

// Kind of SetManagedDeployment.
func (SetManagedDeployment) Kind() cluster.Kind { return kindSetManagedDeployment }
