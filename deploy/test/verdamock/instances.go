package verdamock

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Instance is a copy of one instance's state.
type Instance struct {
	ID, Hostname, Type, Image, Location, Status string

	Script  string // the text of its startup script
	Tags    map[string]string
	DiskGB  int
	Spot    bool
	Foreign bool    // made by AddForeign and not adopted
	Price   float64 // per hour
	Created time.Time
	Ended   time.Time // zero until it is deleted or reclaimed
	Volumes []string  // ids, starting with its OS volume
}

type instance struct {
	Instance
	description, scriptID string

	keys      []string
	onReclaim string    // what happens to the OS volume
	outcome   string    // the status after provisioning
	due       time.Time // of the next status change; zero if there is none
}

// deleteTime is how long a deleted instance stays in the list, unbilled.
const deleteTime = 5 * time.Second

func (in *instance) billed() bool { return in.Ended.IsZero() && in.Status != "no_capacity" }

func (in *instance) snapshot() Instance {
	out := in.Instance
	out.Tags, out.Volumes = maps.Clone(in.Tags), slices.Clone(in.Volumes)
	return out
}

func (m *Mock) notify(hook func(Instance), in *instance) {
	if hook != nil {
		snapshot := in.snapshot()
		m.hooks = append(m.hooks, func() { hook(snapshot) })
	}
}

func (m *Mock) progress(in *instance) {
	if in.due.IsZero() || in.due.After(m.now) {
		return
	}
	in.due = time.Time{}
	switch in.Status {
	case "ordered":
		in.Status, in.due = "provisioning", in.Created.Add(m.cfg.BootTime)
	case "provisioning":
		in.Status = in.outcome
		if in.Status == "running" {
			m.notify(m.cfg.OnBoot, in)
		}
	case "deleting":
		in.Status = "discontinued"
	}
}

// end stops an instance's bill and detaches its volumes.
func (m *Mock) end(in *instance, status string) {
	in.Status, in.Ended, in.due = status, m.now, m.now.Add(deleteTime)
	for _, v := range m.volumes {
		v.detach(in.ID)
	}
	m.notify(m.cfg.OnEnd, in)
}

// Instances returns every instance that ever existed, oldest first.
func (m *Mock) Instances() (out []Instance) {
	m.do(func() {
		for _, in := range m.instances {
			out = append(out, in.snapshot())
		}
	})
	return out
}

// Live returns the instances that are neither foreign nor ended.
func (m *Mock) Live() (out []Instance) {
	m.do(func() {
		for _, in := range m.active {
			if !in.Foreign && in.Ended.IsZero() {
				out = append(out, in.snapshot())
			}
		}
	})
	return out
}

// AddForeign adds a running instance that somebody made in Verda's console age ago, and returns its
// id. The time so far is added to the bill but not taken from the balance.
func (m *Mock) AddForeign(hostname, typeName string, age time.Duration) (id string) {
	t, known := findType(typeName)
	if !known {
		panic("verdamock: unknown instance type " + typeName)
	}
	m.do(func() {
		in := &instance{Instance: Instance{
			Hostname: hostname, Type: typeName, Image: "24.04.base", Location: defaultLocation, Status: "running", Foreign: true,
			Price: t.hourly(m.cfg.Currency, false), Created: m.now.Add(-age),
		}}
		disk := m.addInstance(in, "OS-"+hostname, defaultOSVolumeGB)
		past := (in.Price + disk.hourly()) * age.Hours()
		m.bill.Foreign += past
		m.funds += past
		id = in.ID
	})
	return id
}

func (m *Mock) addInstance(in *instance, diskName string, diskGB int) *volume {
	in.ID, in.DiskGB = m.newID(), diskGB
	disk := &volume{
		id: m.newID(), name: diskName, kind: "NVMe", location: in.Location, gb: diskGB, os: true,
		foreign: in.Foreign, created: in.Created, instances: []string{in.ID},
	}
	in.Volumes = []string{disk.id}
	m.volumes = append(m.volumes, disk)
	m.instances, m.active = append(m.instances, in), append(m.active, in)
	m.byID[in.ID] = in
	return disk
}

// Adopt allows a foreign instance and its OS volume to be deleted without a violation.
func (m *Mock) Adopt(id string) {
	m.do(func() {
		in := m.byID[id]
		in.Foreign = false
		if disk := m.findVolume(in.Volumes[0]); disk != nil {
			disk.foreign = false
		}
	})
}

// Reclaim ends an instance without notice. Its OS volume stays billed, unless the order said otherwise.
func (m *Mock) Reclaim(id string) {
	m.do(func() {
		in := m.byID[id]
		if !in.Ended.IsZero() {
			return
		}
		m.end(in, "discontinued")
		if disk := m.findVolume(in.Volumes[0]); disk != nil && in.onReclaim != "" && in.onReclaim != "keep_detached" {
			m.discard(disk, in.onReclaim == "delete_permanently")
		}
		m.settle()
	})
}

// FailNextBoot makes the next order end in "error", "no_capacity" or "installation_failed".
func (m *Mock) FailNextBoot(status string) {
	m.do(func() { m.failBoots = append(m.failBoots, status) })
}

// SetStatus gives an instance any status, such as one that Verda adds later. It stays billed.
func (m *Mock) SetStatus(id, status string) {
	m.do(func() { m.byID[id].Status, m.byID[id].due = status, time.Time{} })
}

func (in *instance) view() object {
	t, _ := findType(in.Type)
	tags := []object{}
	for _, key := range slices.Sorted(maps.Keys(in.Tags)) {
		tags = append(tags, object{"id": "tag-" + key, "key": key, "value": in.Tags[key]})
	}
	contract, ip := "PAY_AS_YOU_GO", ""
	if in.Spot {
		contract = "SPOT"
	}
	if in.Status == "running" {
		ip = "192.0.2.1"
	}
	return t.hardware().with(object{
		"id": in.ID, "hostname": in.Hostname, "description": in.description, "status": in.Status, "ip": orNull(ip),
		"location": in.Location, "image": in.Image, "created_at": timestamp(in.Created), "tags": tags,
		"price_per_hour": in.Price, "is_spot": in.Spot, "contract": contract, "pricing": "FIXED_PRICE",
		"ssh_key_ids": append([]string{}, in.keys...), "startup_script_id": orNull(in.scriptID),
		"os_volume_id": in.Volumes[0], "volume_ids": slices.Clone(in.Volumes),
	})
}

func (m *Mock) listInstances(c *call) reply {
	status := c.query.Get("status")
	key, value, hasValue := strings.Cut(c.query.Get("tag"), "=")
	var out []object
	for _, in := range m.active {
		got, tagged := in.Tags[key]
		if key != "" && (!tagged || hasValue && got != value) || status != "" && status != in.Status {
			continue
		}
		out = append(out, in.view())
	}
	return m.page(c, out)
}

func (m *Mock) getInstance(c *call) reply {
	in := m.byID[c.id]
	if in == nil {
		return notFound("instance")
	}
	return reply{200, in.view()}
}

// Order is what Config.Outcome knows about a request for an instance.
type Order struct {
	Type, Location string
	Spot, Volume   bool // Volume: it has existing_volumes
}

// The results of Config.Outcome. The wording and status codes of the refusals are assumed.
const (
	Unavailable    = "unavailable"    // 503 without a code
	OverQuota      = "over_quota"     // 400 about a quota
	VolumeRefused  = "volume_refused" // 400 about existing_volumes
	LateNoCapacity = "no_capacity"    // accepted, and has this status after BootTime
	LateFailure    = "error"          // likewise
)

type order struct {
	Type        string   `json:"instance_type"`
	Image       string   `json:"image"`
	Hostname    string   `json:"hostname"`
	Description string   `json:"description"`
	Location    string   `json:"location_code"`
	Keys        []string `json:"ssh_key_ids"`
	Script      string   `json:"startup_script_id"`
	Existing    []string `json:"existing_volumes"`
	Spot        bool     `json:"is_spot"`
	Tags        []struct{ Key, Value string }
	OSVolume    *struct {
		Name      string `json:"name"`
		Size      int    `json:"size"`
		OnReclaim string `json:"on_spot_discontinue"`
	} `json:"os_volume"`
}

var hostnamePattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]{0,58}[A-Za-z0-9])?$`)

// problem says why an order is invalid, or returns "".
func (m *Mock) problem(o order) string {
	t, known := findType(o.Type)
	switch {
	case !known:
		return "unknown instance type"
	case !slices.Contains(m.imagesFor(t), strings.TrimPrefix(o.Image, "image-")):
		return "the image is not valid for this instance type"
	case !hostnamePattern.MatchString(o.Hostname):
		return "invalid hostname"
	case o.Description == "":
		return "description is required"
	case !slices.Contains(locations(), o.Location):
		return "unknown location"
	case len(o.Keys) == 0 || slices.ContainsFunc(o.Keys, func(id string) bool { return findDocument(m.keys, id) < 0 }):
		return "a valid SSH key is required"
	case o.Script != "" && findDocument(m.scripts, o.Script) < 0:
		return "unknown startup script"
	case len(o.Tags) > maxTagsPerResource:
		return "too many tags"
	}
	if disk := o.OSVolume; disk != nil {
		if disk.Name == "" || disk.Size < 1 {
			return "os_volume needs a name and a size"
		}
		if disk.OnReclaim != "" && (!o.Spot || !slices.Contains([]string{"keep_detached", "move_to_trash", "delete_permanently"}, disk.OnReclaim)) {
			return "on_spot_discontinue is not valid for this instance"
		}
	}
	for _, id := range o.Existing {
		if !m.findVolume(id).attachable(o.Location) {
			return "volume " + id + " cannot be attached in " + o.Location
		}
	}
	return ""
}

func (m *Mock) createInstance(c *call) reply {
	var o order
	if !c.decode(&o) {
		return invalid("malformed order")
	}
	o.Location = cmp.Or(o.Location, defaultLocation)
	if slices.Contains(retiredImages(), o.Image) && !slices.Contains(m.images, o.Image) {
		return notFound("image")
	}
	if problem := m.problem(o); problem != "" {
		return invalid(problem)
	}
	t, _ := findType(o.Type)
	price := m.pricedAt(t, o.Location).hourly(m.cfg.Currency, o.Spot)
	if m.balance() < price*prepaidPeriod.Hours() {
		return refuse(402, "insufficient_funds", "Not enough balance to deploy")
	}
	if c.fault == NoCapacity || m.soldOut[stockKey{o.Type, o.Location, o.Spot}] {
		return refuse(503, "service_unavailable", "Not enough resources to deploy")
	}
	var outcome string
	if m.cfg.Outcome != nil {
		outcome = m.cfg.Outcome(Order{Type: o.Type, Location: o.Location, Spot: o.Spot, Volume: len(o.Existing) > 0})
	}
	switch outcome {
	case Unavailable:
		return reply{503, object{"message": "Service Unavailable"}}
	case OverQuota:
		return invalid("This order exceeds the project's GPU quota")
	case VolumeRefused:
		return invalid("existing_volumes must be detached volumes")
	}
	in := &instance{
		Instance: Instance{
			Hostname: o.Hostname, Type: o.Type, Image: o.Image, Location: o.Location, Status: "ordered", Spot: o.Spot,
			Price: price, Created: m.now, Tags: map[string]string{},
		},
		description: o.Description, scriptID: o.Script, keys: o.Keys,
		outcome: cmp.Or(outcome, "running"), due: m.now.Add(m.cfg.BootTime / 10),
	}
	for _, tag := range o.Tags {
		in.Tags[strings.ToLower(tag.Key)] = tag.Value
	}
	if o.Script != "" {
		in.Script = m.scripts[findDocument(m.scripts, o.Script)].text
	}
	if len(m.failBoots) > 0 {
		in.outcome, m.failBoots = m.failBoots[0], m.failBoots[1:]
	}
	diskName, diskGB := "OS-"+o.Hostname, defaultOSVolumeGB
	if disk := o.OSVolume; disk != nil {
		diskName, diskGB, in.onReclaim = disk.Name, disk.Size, disk.OnReclaim
	}
	m.addInstance(in, diskName, diskGB)
	for _, id := range o.Existing {
		if v := m.findVolume(id); !v.shared() || !m.cfg.IgnoreExistingVolumes {
			m.attach(v, in)
		}
	}
	return reply{202, plain(in.ID)}
}

type action struct {
	Action    string   `json:"action"`
	IDs       idList   `json:"id"`
	Volumes   []string `json:"volume_ids"` // nil means the OS volume; empty means none
	Permanent bool     `json:"delete_permanently"`
}

// actOnInstances answers 202 if every action succeeds, 204 if none was needed, and otherwise 207. A
// refusal of the only instance named is an ordinary error.
func (m *Mock) actOnInstances(c *call) reply {
	var a action
	if !c.decode(&a) || len(a.IDs) == 0 {
		return invalid("action and id are required")
	}
	status, results := 202, []object{}
	for _, id := range a.IDs {
		out := refuse(500, "server_error", "The action failed")
		if c.fault != ActionFails {
			out = m.act(a, id)
		}
		if len(a.IDs) == 1 && out.status != 202 && c.fault != ActionFails {
			return out
		}
		result := object{"instanceId": id, "action": a.Action, "status": "success"}
		if refusal, refused := out.body.(object); refused {
			status = 207
			result = result.with(object{"status": "error", "error": refusal["message"], "statusCode": out.status})
		}
		results = append(results, result)
	}
	return reply{status, results}
}

func (m *Mock) act(a action, id string) reply {
	in := m.byID[id]
	if in == nil {
		return notFound("instance")
	}
	if in.Foreign {
		m.violate("%s of the foreign instance %s", a.Action, in.Hostname)
	}
	if !in.Ended.IsZero() || in.Status == "ordered" || in.Status == "provisioning" {
		return refuse(403, "forbidden_action", "Cannot "+a.Action+" an instance that is "+in.Status)
	}
	switch a.Action {
	case "shutdown", "force_shutdown":
		return in.setStatus("offline")
	case "start", "boot":
		return in.setStatus("running")
	case "delete", "discontinue":
		doomed := a.Volumes
		if doomed == nil {
			doomed = in.Volumes[:1]
		}
		m.end(in, "deleting")
		for _, id := range doomed {
			if v := m.findVolume(id); v != nil {
				m.deleteOnRequest(v, a.Permanent)
			}
		}
		return reply{202, nil}
	}
	return invalid("unknown action")
}

func (in *instance) setStatus(status string) reply {
	if in.Status == status {
		return reply{204, nil}
	}
	in.Status = status
	return reply{202, nil}
}
