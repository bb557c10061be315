package capacity

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// defaultContainerImage is Docker's official Python image, which has git and a compiler.
const defaultContainerImage = "docker.io/library/python:3.12.12-bookworm"

var (
	pinnedImage         = regexp.MustCompile(`^[a-z0-9][\w./:@-]{0,250}:\w[\w.-]{0,127}$`)
	errDeploymentPaused = errors.New("the container deployment is paused, so resume it in the Verda console")
)

// ReplicaInviter lets replicas join the workshop. It is implemented by invite.Desk.
type ReplicaInviter interface {
	// ReplicaCommand returns the start command, without a key. It fails if no replica could join.
	ReplicaCommand(ctx context.Context, share string, flags map[string]string) ([]string, error)
	CreateReplicaKey(context.Context) (tailnet.AuthKey, error)
	// RevokeReplicaKey is idempotent.
	RevokeReplicaKey(ctx context.Context, id string) error
}

func deploymentName(seed string) string {
	return fmt.Sprintf("comfyume-%.5x", sha256.Sum256([]byte(seed)))
}

// ownerMark is the deployment's usual name. It also starts the names of the workshop's secrets, which
// end with their key's ID, so a restored server can find and revoke everything without a record.
func (c *Controller) ownerMark() string { return deploymentName(c.tags("")[workshopTag]) }

// ownValues returns the values in a deployment's environment that carry this workshop's mark.
func (c *Controller) ownValues(d verda.Definition) (values []string) {
	for _, container := range d.Containers {
		for _, variable := range container.Env {
			if strings.HasPrefix(variable.Value, c.ownerMark()) {
				values = append(values, variable.Value)
			}
		}
	}
	return values
}

func (c *Controller) owns(d verda.Definition) bool { return len(c.ownValues(d)) > 0 }

// checkOwned returns verda.ErrNotFound if a deployment is gone, or its name now belongs to another.
func (c *Controller) checkOwned(ctx context.Context, name string) error {
	d, err := c.Verda.Definition(ctx, name)
	if err == nil && !c.owns(d) {
		return verda.ErrNotFound
	}
	return err
}

func (c *Controller) recordDeployment(ctx context.Context, d operations.ManagedDeployment) error {
	return c.Commit(cluster.ActedBy(ctx, ""), &operations.SetManagedDeployment{ManagedDeployment: d})
}

// findDeployment returns the workshop's deployment, or else only a name that is free.
func (c *Controller) findDeployment(ctx context.Context) (verda.Definition, error) {
	all, err := c.Verda.Definitions(ctx)
	for name := c.ownerMark(); ; name = deploymentName(name) {
		i := slices.IndexFunc(all, func(d verda.Definition) bool { return d.Name == name })
		if i >= 0 && c.owns(all[i]) {
			return all[i], err
		}
		// The deployment that once had this name may have been deleted since.
		later := slices.ContainsFunc(all, func(d verda.Definition) bool { return d.Name == deploymentName(name) })
		if i < 0 && !later {
			return verda.Definition{Name: name}, err
		}
	}
}

func (c *Controller) checkContainerSettings(s *operations.RentingSettings) error {
	s.ContainerImage = strings.TrimSpace(s.ContainerImage)
	switch image := s.ContainerImage; {
	case s.Containers && c.Level() < operations.ContainersLevel:
		return cluster.Errorf(cluster.Conflict, "Containers need every server to be upgraded. Until then, rent machines.")
	case image != "" && (!pinnedImage.MatchString(image) || strings.HasSuffix(image, ":latest")):
		return invalid("Enter a public Debian image with a version tag or digest, such as %s. Verda doesn't accept \"latest\".", defaultContainerImage)
	case s.Containers && c.attempts[readContainerTypes].err != nil:
		return refused("Couldn't read Verda's container prices", c.attempts[readContainerTypes].err)
	}
	return nil
}

// containerSpec describes the deployment for a row, except for its key. It changes nothing.
func (c *Controller) containerSpec(ctx context.Context, s operations.RentingSettings, row operations.Rented) (verda.ContainerSpec, error) {
	if c.Replicas == nil {
		return verda.ContainerSpec{}, errors.New("this server can't start containers")
	}
	share := verda.ContainerDiskPath
	if s.Volume != "" {
		share = verda.ContainerVolumePath
	}
	command, err := c.Replicas.ReplicaCommand(ctx, share, parseFlags(s.Flags))
	t, _ := c.account.typeFor(s, row.Type)
	return verda.ContainerSpec{
		Compute: verda.Compute{Name: t.Model, Size: t.GPUs}, Spot: row.Spot, Volume: s.Volume,
		Image: cmp.Or(s.ContainerImage, defaultContainerImage), Command: command, Port: invite.ReplicaPort,
		Env: []verda.Variable{
			{Name: "WORKSHOP_OWNER", Value: c.ownerMark(), Type: "plain"},
			{Name: "NVIDIA_DRIVER_CAPABILITIES", Value: "compute,utility,video", Type: "plain"},
		},
	}, err
}

// deploy creates or updates the deployment, with a new key, before it is scaled up from zero. It
// starts nothing, so it can be repeated after any failure.
func (c *Controller) deploy(ctx context.Context, spec verda.ContainerSpec) error {
	found, err := c.findDeployment(ctx)
	if err != nil {
		return err
	}
	record := operations.ManagedDeployment{Name: found.Name}
	if err := c.recordDeployment(ctx, record); err != nil {
		return err
	}
	if c.owns(found) {
		if err := c.checkUpdatable(ctx, found.Name); err != nil {
			return err
		}
	}
	// An old key is no reason to leave a class without a GPU. The next start tries again, and so does removal.
	_ = c.removeKeys(ctx, c.ownValues(found)...)
	key, err := c.Replicas.CreateReplicaKey(ctx)
	if err != nil {
		return err
	}
	secret := c.ownerMark() + "-" + hex.EncodeToString([]byte(key.ID))
	if err := c.Verda.CreateSecret(ctx, secret, key.Secret); err != nil {
		return errors.Join(err, c.Replicas.RevokeReplicaKey(ctx, key.ID))
	}
	spec.Env = append(slices.Clip(spec.Env), verda.Variable{Name: invite.ReplicaKeyVariable, Value: secret, Type: "secret"})
	if c.owns(found) {
		err = c.Verda.UpdateDeployment(ctx, found.Name, found.Containers[0].Name, spec)
	} else {
		err = c.Verda.CreateDeployment(ctx, found.Name, spec)
	}
	if err != nil {
		return err
	}
	c.account.managed = containers{}
	_ = c.removeKeys(ctx, secret)
	record.KeyExpires = key.Expires.UnixMilli()
	return c.recordDeployment(ctx, record)
}

func (c *Controller) checkUpdatable(ctx context.Context, name string) error {
	known := containers{name: name}
	if err := c.readDeployment(ctx, &known); !known.current { // Its old hardware may no longer have a price.
		return err
	}
	if known.size() > 0 {
		return errContainersChanging
	}
	paused, err := c.Verda.Paused(ctx, name)
	if paused {
		return errDeploymentPaused
	}
	return err
}

// removeKeys revokes the workshop's keys and then deletes their secrets, except for the named secrets.
func (c *Controller) removeKeys(ctx context.Context, keep ...string) error {
	secrets, err := c.Verda.Secrets(ctx)
	for _, secret := range secrets {
		encoded, ours := strings.CutPrefix(secret.Name, c.ownerMark()+"-")
		id, malformed := hex.DecodeString(encoded)
		if !ours || malformed != nil || slices.Contains(keep, secret.Name) {
			continue
		}
		failure := c.Replicas.RevokeReplicaKey(ctx, string(id))
		if failure == nil {
			failure = c.Verda.DeleteSecret(ctx, secret.Name)
		}
		err = cmp.Or(err, failure)
	}
	return err
}

// removeDeployment keeps the record until everything is gone, so it can be repeated.
func (c *Controller) removeDeployment(ctx context.Context, _ orders.Base) (string, error) {
	c.readAccount(ctx, false)
	renting := c.Operations().Renting
	switch {
	case renting.Managed.Name == "" || c.Replicas == nil:
		return "The workshop has no container deployment of its own.", nil
	case renting.Settings.On && renting.Settings.Containers:
		return "", cluster.Errorf(cluster.Conflict, "Turn off renting or switch to machines first. Otherwise the deployment would be created again.")
	case slices.ContainsFunc(observe(c.World).members, func(m world.Machine) bool { return isManaged(m) && m.Here }):
		return "", cluster.Errorf(cluster.Conflict, "A container is still running. Try again once it has finished its jobs and stopped.")
	}
	err := c.checkOwned(ctx, renting.Managed.Name)
	if err == nil {
		err = c.Verda.DeleteDeployment(ctx, renting.Managed.Name)
	}
	if err == nil || errors.Is(err, verda.ErrNotFound) {
		err = c.removeKeys(ctx)
	}
	if err != nil {
		return "", refused("The removal didn't finish, so try again", err)
	}
	return "Removed the container deployment with its disk, secret and key.", c.Commit(ctx, &operations.SetManagedDeployment{})
}

// dryRunContainer makes the calls of a first start and stop on a client that doesn't send them.
func (c *Controller) dryRunContainer(ctx context.Context, client *verda.Client, s operations.RentingSettings, row operations.Rented) error {
	spec, err := c.containerSpec(ctx, s, row)
	if err != nil {
		return err
	}
	name := c.ownerMark()
	return errors.Join(client.CreateSecret(ctx, name+"-key", ""), client.CreateDeployment(ctx, name, spec),
		client.SetMinReplicas(ctx, name, 1), client.SetMinReplicas(ctx, name, 0))
}
