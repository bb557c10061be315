package verda

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Instance is a rented machine.
type Instance struct {
	ID, Hostname, Description, Type, Location, Status string

	GPUs     int
	Spot     bool
	Price    int64 // per hour, in the account's currency
	Created  time.Time
	OSVolume string // id
	Script   string // id of its startup script
	Tags     map[string]string
	IP       string // "" until it has an address
}

// Gone reports whether the instance no longer exists.
func (in Instance) Gone() bool { return in.Status == "discontinued" || in.Status == "notfound" }

// Failed reports whether the instance will never start. It still has to be deleted.
func (in Instance) Failed() bool {
	return in.Status == "error" || in.Status == "no_capacity" || in.Status == "installation_failed"
}

// Billed reports whether the instance is assumed to cost money, as it does while it is shut down.
func (in Instance) Billed() bool {
	return !in.Gone() && in.Status != "deleting" && in.Status != "no_capacity"
}

// KnownStatus reports whether this version knows what the instance's state means. In any other state,
// including Verda's own "unknown", it is Billed and neither Gone nor Failed.
func (in Instance) KnownStatus() bool {
	others := []string{"new", "ordered", "validating", "provisioning", "running", "offline", "deleting"}
	return in.Gone() || in.Failed() || slices.Contains(others, in.Status)
}

// timestamp is zero if Verda gives none or changes the format, which must not keep a machine from being deleted.
type timestamp time.Time

func (t *timestamp) UnmarshalJSON(data []byte) error {
	parsed, _ := time.Parse(time.RFC3339, strings.Trim(string(data), `"`))
	*t = timestamp(parsed)
	return nil
}

type tagJSON struct {
	Key   string `json:"key"`
	Value string `json:"value,omitempty"`
}

// instanceJSON leaves out volume_ids on purpose: the shared volume can be among them.
type instanceJSON struct {
	ID, Hostname, Description, Location, Status string

	IP       any // another format must not keep a machine from being deleted
	GPU      gpuJSON
	Tags     []tagJSON
	Type     string    `json:"instance_type"`
	Spot     bool      `json:"is_spot"`
	Price    amount    `json:"price_per_hour"`
	Created  timestamp `json:"created_at"`
	OSVolume string    `json:"os_volume_id"`
	Script   string    `json:"startup_script_id"`
}

func (j instanceJSON) instance() Instance {
	in := Instance{
		ID: j.ID, Hostname: j.Hostname, Description: j.Description, Type: j.Type, Location: j.Location, Status: strings.ToLower(j.Status),
		GPUs: j.GPU.Count, Spot: j.Spot, Price: int64(j.Price), Created: time.Time(j.Created), OSVolume: j.OSVolume, Script: j.Script,
		Tags: map[string]string{},
	}
	in.IP, _ = j.IP.(string)
	for _, tag := range j.Tags {
		in.Tags[tag.Key] = tag.Value
	}
	return in
}

// Instances lists the account's instances. A list can be wrongly empty, so only Instance proves that one is gone.
func (c *Client) Instances(ctx context.Context) ([]Instance, error) {
	return c.listInstances(ctx, url.Values{})
}

// Tagged lists the instances that carry a tag. Verda stores keys in lower case.
func (c *Client) Tagged(ctx context.Context, key, value string) ([]Instance, error) {
	all, err := c.listInstances(ctx, url.Values{"tag": {key + "=" + value}})
	// Filter again: a server that ignored the parameter would make every machine look like ours.
	return slices.DeleteFunc(all, func(in Instance) bool {
		got, tagged := in.Tags[key]
		return !tagged || got != value
	}), err
}

func (c *Client) listInstances(ctx context.Context, query url.Values) (out []Instance, err error) {
	rows, err := list(ctx, c, "/instances", query, func(j instanceJSON) string { return j.ID + j.Hostname })
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		out = append(out, row.instance())
	}
	return out, nil
}

// Instance reads one instance. A deleted one is either Gone or ErrNotFound.
func (c *Client) Instance(ctx context.Context, id string) (Instance, error) {
	if c.DryRun != nil && id == placeholderID {
		return Instance{ID: id, Status: "running", IP: "192.0.2.1", OSVolume: placeholderID + "-os-volume"}, nil
	}
	row, err := getItem[instanceJSON](ctx, c, "/instances", id, "")
	if err != nil {
		return Instance{}, err
	}
	if row.ID != id {
		return Instance{}, unreadable("GET /instances/" + id)
	}
	return row.instance(), nil
}

// Order describes a machine to rent.
type Order struct {
	Type, Image, Hostname, Location string

	Description string   // "" means the host name
	Script      string   // id of a startup script, if any
	SSHKeys     []string // ids; at least one
	Volumes     []string // ids of existing volumes to attach
	DiskGB      int      // size of the OS volume; 0 means DefaultDiskGB
	Spot        bool
	Tags        map[string]string
}

// DefaultDiskGB is the size of an OS volume unless the order gives one.
const DefaultDiskGB = 100

// OSVolumeName is the name that Create gives a machine's OS volume.
func OSVolumeName(hostname string) string { return hostname + "-os" }

// Create rents a machine and returns its id. Verda has no idempotency key: if the error is Uncertain,
// the machine may exist.
func (c *Client) Create(ctx context.Context, o Order) (string, error) {
	if len(o.SSHKeys) == 0 {
		return "", ErrNoSSHKey
	}
	disk := map[string]any{"name": OSVolumeName(o.Hostname), "size": cmp.Or(o.DiskGB, DefaultDiskGB)}
	if o.Spot {
		disk["on_spot_discontinue"] = "delete_permanently" // or it stays billed after a reclaim
	}
	var tags []tagJSON
	for _, key := range slices.Sorted(maps.Keys(o.Tags)) {
		tags = append(tags, tagJSON{key, o.Tags[key]})
	}
	return c.create(ctx, routeCreate, struct {
		Type        string         `json:"instance_type"`
		Image       string         `json:"image"`
		Hostname    string         `json:"hostname"`
		Description string         `json:"description"`
		Location    string         `json:"location_code,omitempty"`
		SSHKeys     []string       `json:"ssh_key_ids"`
		Script      string         `json:"startup_script_id,omitempty"`
		Disk        map[string]any `json:"os_volume"`
		Volumes     []string       `json:"existing_volumes,omitempty"`
		Spot        bool           `json:"is_spot"`
		Tags        []tagJSON      `json:"tags,omitempty"`
	}{o.Type, o.Image, o.Hostname, cmp.Or(o.Description, o.Hostname), o.Location, o.SSHKeys, o.Script, disk, o.Volumes, o.Spot, tags})
}

// Delete permanently deletes an instance and its OS volume, and no other volume. It succeeds if the
// instance is already gone, and fails with ErrBusy while it is being provisioned. The caller must check
// that the instance is its own, and afterwards that the OS volume has gone (see DeleteOSVolume).
func (c *Client) Delete(ctx context.Context, id string) error {
	in, err := c.Instance(ctx, id)
	if err != nil || in.Gone() || in.Status == "deleting" {
		return ignoreNotFound(err)
	}
	volumes := []string{} // never null, which would leave the choice to Verda
	if in.OSVolume != "" {
		volumes = append(volumes, in.OSVolume)
	}
	reply, err := c.call(ctx, "PUT /instances", map[string]any{"action": "delete", "id": []string{id}, "volume_ids": volumes, "delete_permanently": true})
	if err == nil {
		err = c.actionFailure(reply)
	}
	if !errors.Is(err, ErrBusy) && !errors.Is(err, ErrNotFound) {
		return err
	}
	// A spot machine that was reclaimed in the meantime gets the same refusal as one that is starting.
	in, again := c.Instance(ctx, id)
	if again != nil || in.Gone() || in.Status == "deleting" {
		return ignoreNotFound(again)
	}
	return fmt.Errorf("%w: the machine cannot be deleted while its state is %q", ErrBusy, in.Status)
}

// actionFailure finds a failed action in a 202 or 207 reply. A 204 has no results.
func (c *Client) actionFailure(reply []byte) error {
	var results []struct {
		Status, Error string
		StatusCode    int
	}
	_ = json.Unmarshal(reply, &results) // without results, the HTTP status stands
	for _, r := range results {
		if r.Error != "" || r.StatusCode >= 400 || r.Status == "error" || r.Status == "failed" {
			code := map[int]string{http.StatusForbidden: "forbidden_action", http.StatusNotFound: "not_found"}[r.StatusCode]
			return refusal("PUT /instances", cmp.Or(r.StatusCode, http.StatusMultiStatus), code, c.sanitise(r.Error, ""))
		}
	}
	return nil
}
