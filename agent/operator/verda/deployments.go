package verda

import "context"

// Definition is a deployment as Verda stores it.
type Definition struct {
	Name       string
	Compute    Compute
	Spot       bool   `json:"is_spot"`
	Endpoint   string `json:"endpoint_base_url"`
	Containers []struct {
		Name string
		Env  []Variable
	}
}

// Variable is a container's environment variable.
type Variable struct {
	Name  string `json:"name"`
	Value string `json:"value_or_reference_to_secret"`
	Type  string `json:"type"` // "plain", or "secret" if Value names one
}

// Definitions lists the project's deployments.
func (c *Client) Definitions(ctx context.Context) ([]Definition, error) {
	return get[[]Definition](ctx, c, deployments)
}

// Definition reads one deployment.
func (c *Client) Definition(ctx context.Context, name string) (Definition, error) {
	return getItem[Definition](ctx, c, deployments, name, "")
}

// Paused reports whether a deployment starts no replicas because its owner has paused it.
func (c *Client) Paused(ctx context.Context, name string) (bool, error) {
	status, err := c.DeploymentStatus(ctx, name)
	return status == "paused", err
}

// Where a replica's persistent storage is mounted, and the size of the deployment's own disk.
const (
	ContainerDiskPath   = "/data"
	ContainerVolumePath = "/mnt/share"
	ContainerDiskGB     = 500
)

// ContainerSpec describes a deployment with one container from a public image.
type ContainerSpec struct {
	Compute Compute
	Spot    bool
	Image   string
	Command []string // the program and its arguments
	Port    int      // answers GET /health
	Env     []Variable
	Volume  string // the ID of a shared volume, if any
}

type object = map[string]any

// body returns the fields that creating and updating share. Verda names the container on creation.
func (s ContainerSpec) body(containerName string) object {
	mounts := []object{{"type": "scratch", "mount_path": ContainerDiskPath}}
	if s.Volume != "" {
		mounts = append(mounts, object{"type": "shared", "mount_path": ContainerVolumePath, "volume_id": s.Volume})
	}
	container := object{
		"image": s.Image, "exposed_port": s.Port, "env": s.Env, "volume_mounts": mounts,
		"should_use_cached_image": true, // avoids Docker Hub's limit on anonymous pulls
		"healthcheck":             object{"enabled": true, "port": s.Port, "path": "/health"},
		"entrypoint_overrides":    object{"enabled": true, "entrypoint": s.Command[:1], "cmd": s.Command[1:]},
	}
	if containerName != "" {
		container["name"] = containerName
	}
	return object{"compute": s.Compute, "is_spot": s.Spot, "containers": []object{container}}
}

// CreateDeployment creates a deployment without replicas, which only SetMinReplicas scales.
func (c *Client) CreateDeployment(ctx context.Context, name string, s ContainerSpec) error {
	if err := s.check(name); err != nil {
		return err
	}
	body, off := s.body(""), object{"enabled": false, "threshold": 100}
	body["name"], body["container_registry_settings"] = name, object{"is_private": false, "credentials": nil}
	body["scaling"] = object{
		"min_replica_count": 0, "max_replica_count": 1, "concurrent_requests_per_replica": 1, "queue_message_ttl_seconds": 300,
		"scale_up_policy": object{"delay_seconds": 0}, "scale_down_policy": object{"delay_seconds": 30},
		"scaling_triggers": object{"queue_load": object{"threshold": 1}, "cpu_utilization": off, "gpu_utilization": off},
	}
	_, err := c.call(ctx, "POST "+deployments, body)
	return err
}

// UpdateDeployment replaces a deployment's hardware and container. Assume that it restarts any replicas.
func (c *Client) UpdateDeployment(ctx context.Context, name, container string, s ContainerSpec) error {
	err := s.check(name)
	if err == nil {
		_, err = c.call(ctx, "PATCH "+deployments+"/"+name, s.body(container))
	}
	return err
}

// DeleteDeployment deletes a deployment and its own disk. It succeeds if the deployment is already gone.
func (c *Client) DeleteDeployment(ctx context.Context, name string) error {
	return c.deleteItem(ctx, deployments, name, "?timeout=15000") // Verda's default wait exceeds callTimeout.
}

// Secret is a stored secret, without its value.
type Secret struct{ Name string }

// Secrets lists the project's secrets.
func (c *Client) Secrets(ctx context.Context) ([]Secret, error) {
	return get[[]Secret](ctx, c, "/secrets")
}

// CreateSecret stores a secret, which can't be changed afterwards.
func (c *Client) CreateSecret(ctx context.Context, name, value string) error {
	if c.DryRun != nil {
		value = "(not shown)"
	}
	_, err := c.call(ctx, routeSecret, object{"name": name, "value": value})
	return err
}

// DeleteSecret fails while a deployment uses the secret, and succeeds if it is already gone.
func (c *Client) DeleteSecret(ctx context.Context, name string) error {
	return c.deleteItem(ctx, "/secrets", name, "")
}
