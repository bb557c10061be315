package capacity

import (
	"context"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	taskCheckAttached = "check attachments"
	// attachWatch is how long after an attachment the volume's other instances are watched.
	attachWatch = 3 * minute
)

// attachments follows the shared volume's other instances. Nothing guarantees that attaching it to one
// more leaves them alone.
type attachments struct {
	volume       string
	at           int64    // of the last request
	before, lost []string // instance IDs
}

func attachTask(name string) string { return "attach " + name }

// attachVolume gives a starting machine the shared volume, unless its order already has. The volume is
// never detached: deleting the instance does that.
func (c *Controller) attachVolume(ctx context.Context, s operations.RentingSettings, row operations.Rented) {
	if s.Volume == "" || row.WithoutVolume || row.Adopted || row.Ready != 0 || !row.Stage.Active() || !c.account.isHome(s, row.Location) {
		return
	}
	c.try(attachTask(row.Name), minute, func() error {
		attached, err := c.readAttached(ctx, s.Volume)
		switch {
		case err != nil, slices.Contains(attached, row.Instance):
			return err
		case len(c.account.attachments.lost) > 0:
			return errors.New("it wasn't tried, because the last attempt detached another machine")
		}
		c.account.attachments = attachments{volume: s.Volume, at: world.Now(), before: attached}
		return c.Verda.AttachVolume(ctx, s.Volume, row.Instance)
	})
}

// readAttached also notes which instances have lost the volume since the last request.
func (c *Controller) readAttached(ctx context.Context, volume string) ([]string, error) {
	attached, err := c.Verda.AttachedInstances(ctx, volume)
	a := &c.account.attachments
	if err != nil || a.volume != volume || !a.watched() {
		return attached, err
	}
	var lost []string
	for _, id := range a.before {
		if slices.Contains(attached, id) {
			continue
		}
		if in, err := c.Verda.Instance(ctx, id); err == nil && in.Status == "running" {
			lost = append(lost, id)
		}
	}
	a.lost = lost
	return attached, nil
}

func (a attachments) watched() bool {
	return len(a.lost) > 0 || len(a.before) > 0 && world.Now()-a.at < attachWatch
}

func (c *Controller) watchAttachments(ctx context.Context) {
	if a := c.account.attachments; a.watched() {
		c.try(taskCheckAttached, 30*second, func() error {
			_, err := c.readAttached(ctx, a.volume)
			return err
		})
	}
}

func attachmentProblems(a *account) (out []status.Problem) {
	for _, id := range a.attachments.lost {
		if in, known := a.instance(id); known && !in.Gone() {
			out = append(out, condition.VolumeDetached.New(condition.Args{Name: in.Hostname, Since: a.attachments.at}))
		}
	}
	return out
}
