package verda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Volume is a disk or a shared file system.
type Volume struct {
	ID, Name, Type, Status, Location string

	Instance string // id of an instance that it is attached to, if any
	GB       int
	OS       bool
	Price    int64 // per hour
	Currency string
	Created  time.Time
	Export   string // "host:/path" of a shared volume; "" if Verda gives none
}

// Shared reports whether the volume is a shared file system. One with an NFS export is, whatever its type.
func (v Volume) Shared() bool {
	return v.Export != "" || strings.Contains(strings.ToLower(v.Type), "shared")
}

type volumeJSON struct {
	ID, Name, Type, Status, Location, Currency, Target string

	Size     float64
	Instance string    `json:"instance_id"`
	OS       bool      `json:"is_os_volume"`
	Hourly   amount    `json:"base_hourly_cost"`
	Monthly  amount    `json:"monthly_price"`
	Created  timestamp `json:"created_at"`
	Mount    string    `json:"mount_command"`
	Path     string    `json:"pseudo_path"`
	Purged   bool      `json:"is_permanently_deleted"`
}

const hoursPerMonth = 730

// exportPattern allows only characters that are safe in a script and in fstab.
var exportPattern = regexp.MustCompile(`(?:^|\s)([A-Za-z0-9][A-Za-z0-9.-]*:/[A-Za-z0-9._/-]+)(?:\s|$)`)

func (j volumeJSON) volume() Volume {
	v := Volume{
		ID: j.ID, Name: j.Name, Type: j.Type, Status: strings.ToLower(j.Status), Location: j.Location, Instance: j.Instance,
		GB: int(j.Size), OS: j.OS, Price: int64(cmp.Or(j.Hourly, j.Monthly/hoursPerMonth)),
		Currency: strings.ToUpper(j.Currency), Created: time.Time(j.Created),
	}
	usual := "nfs." + strings.ToLower(j.Location) + ".datacrunch.io:/" + strings.TrimPrefix(j.Path, "/")
	if match := exportPattern.FindStringSubmatch(j.Mount + " " + j.Target); match != nil {
		v.Export = match[1]
	} else if match := exportPattern.FindStringSubmatch(usual); match != nil && match[1] == usual && v.Shared() && j.Location != "" {
		v.Export = usual
	}
	return v
}

// Volumes lists the volumes that are not in the trash.
func (c *Client) Volumes(ctx context.Context) ([]Volume, error) {
	return c.listVolumes(ctx, "/volumes")
}

// Trash lists the deleted volumes that can still be restored. They count towards the storage quota.
func (c *Client) Trash(ctx context.Context) ([]Volume, error) {
	return c.listVolumes(ctx, "/volumes/trash")
}

func (c *Client) listVolumes(ctx context.Context, path string) (out []Volume, err error) {
	rows, err := list(ctx, c, path, url.Values{}, func(j volumeJSON) string { return j.ID })
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if !row.Purged {
			out = append(out, row.volume())
		}
	}
	return out, nil
}

// Volume reads one volume. One in the trash has the status "deleted".
func (c *Client) Volume(ctx context.Context, id string) (Volume, error) {
	if c.DryRun != nil && strings.HasPrefix(id, placeholderID) {
		return Volume{ID: id, OS: true, Status: "detached"}, nil
	}
	row, err := getItem[volumeJSON](ctx, c, "/volumes", id, "")
	switch {
	case err != nil:
		return Volume{}, err
	case row.ID != id:
		return Volume{}, unreadable("GET /volumes/" + id)
	case row.Purged:
		return Volume{}, fmt.Errorf("volume %s: %w", id, ErrNotFound)
	}
	return row.volume(), nil
}

// AttachedInstances returns the sorted ids of the instances that a volume is attached to.
func (c *Client) AttachedInstances(ctx context.Context, volumeID string) (ids []string, err error) {
	row, err := getItem[struct {
		ID        string
		Instance  string `json:"instance_id"`
		Instances []any  // ids in the specification, objects in the Go SDK
	}](ctx, c, "/volumes", volumeID, "")
	if err != nil {
		return nil, err
	}
	if row.Instance != "" {
		ids = append(ids, row.Instance)
	}
	for _, item := range row.Instances {
		if fields, ok := item.(object); ok {
			item = fields["id"]
		}
		id, _ := item.(string)
		ids = append(ids, id)
	}
	if row.ID != volumeID || slices.Contains(ids, "") { // A partial list would look like a lost attachment.
		return nil, unreadable("GET /volumes/" + volumeID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// AttachVolume attaches a shared volume to one more instance, which must have an address. Deleting the
// instance undoes it. It avoids instance_ids, which might replace the volume's other instances.
func (c *Client) AttachVolume(ctx context.Context, volumeID, instanceID string) error {
	if volumeID == "" || instanceID == "" {
		return errors.New("attaching needs a volume and an instance")
	}
	_, err := c.call(ctx, "PUT /volumes", object{"action": "attach", "id": volumeID, "instance_id": instanceID})
	return err
}

// DeleteOSVolume permanently deletes an OS volume, also from the trash. It succeeds if the volume is
// already gone, and fails with ErrBusy while it is attached and with ErrNotOSVolume for any other kind.
func (c *Client) DeleteOSVolume(ctx context.Context, id string) error {
	v, err := c.Volume(ctx, id)
	switch {
	case err != nil:
		return ignoreNotFound(err)
	case !v.OS || v.Shared():
		return fmt.Errorf("could not delete volume %s: %w", v.Name, ErrNotOSVolume)
	case v.Status == "attached":
		return fmt.Errorf("%w: the volume %s is still attached", ErrBusy, v.Name)
	}
	_, err = c.call(ctx, "DELETE /volumes/"+id, map[string]bool{"is_permanent": true})
	if v.Status == "deleted" && (errors.Is(err, ErrInvalid) || errors.Is(err, ErrBusy)) {
		return nil // Verda still answers for a volume that is gone, and it isn't billed.
	}
	return ignoreNotFound(err)
}
