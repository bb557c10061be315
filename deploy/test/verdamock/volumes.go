package verdamock

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const trashLife = 96 * time.Hour

type volume struct {
	id, name, kind, location string

	gb               int
	os, foreign      bool
	created, trashed time.Time
	instances        []string
}

func (v *volume) shared() bool    { return strings.Contains(v.kind, "_Shared") }
func (v *volume) inTrash() bool   { return !v.trashed.IsZero() }
func (v *volume) hourly() float64 { return float64(v.gb) * pricePerGBMonth / hoursPerMonth }

func (v *volume) status() string {
	switch {
	case v.inTrash():
		return "deleted"
	case v.shared() && len(v.instances) > 0:
		return "exported"
	case v.shared():
		return "created"
	case len(v.instances) > 0:
		return "attached"
	}
	return "detached"
}

// attachable is false for a nil volume.
func (v *volume) attachable(location string) bool {
	return v != nil && !v.inTrash() && v.location == location && (v.shared() || len(v.instances) == 0)
}

func (m *Mock) attach(v *volume, in *instance) {
	if !slices.Contains(v.instances, in.ID) {
		v.instances = append(v.instances, in.ID)
	}
	if !slices.Contains(in.Volumes, v.id) {
		in.Volumes = append(in.Volumes, v.id)
	}
}

// Attach attaches a volume to an instance, as its owner would in the console.
func (m *Mock) Attach(volumeID, instanceID string) {
	m.do(func() { m.attach(m.findVolume(volumeID), m.byID[instanceID]) })
}

// Attached reports whether an instance can mount a volume now.
func (m *Mock) Attached(volumeID, instanceID string) (attached bool) {
	m.do(func() {
		v := m.findVolume(volumeID)
		attached = v != nil && slices.Contains(v.instances, instanceID)
	})
	return attached
}

func (v *volume) detach(instance string) {
	v.instances = slices.DeleteFunc(v.instances, func(id string) bool { return id == instance })
}

func (m *Mock) findVolume(id string) *volume {
	i := slices.IndexFunc(m.volumes, func(v *volume) bool { return v.id == id })
	if i < 0 {
		return nil
	}
	return m.volumes[i]
}

// discard moves a volume to the trash, or removes it permanently.
func (m *Mock) discard(v *volume, permanent bool) {
	v.instances = nil
	if !v.inTrash() {
		v.trashed = m.now
	}
	if permanent {
		m.volumes = slices.DeleteFunc(m.volumes, func(other *volume) bool { return other == v })
		if m.cfg.DiskLag > 0 {
			v.trashed, m.purged = m.now, append(m.purged, v)
		}
	}
}

// viewPurged describes a permanently deleted volume, or returns nil if there is none with this ID.
func (m *Mock) viewPurged(id string) object {
	i := slices.IndexFunc(m.purged, func(v *volume) bool { return v.id == id })
	if i < 0 {
		return nil
	}
	v := *m.purged[i]
	if m.now.Sub(v.trashed) < m.cfg.DiskLag {
		v.trashed = time.Time{}
	}
	return m.viewVolume(&v)
}

func (m *Mock) deleteOnRequest(v *volume, permanent bool) {
	m.recordDeletion(v)
	m.discard(v, permanent)
}

func (m *Mock) recordDeletion(v *volume) {
	if v.shared() {
		m.violate("delete of the shared volume %s", v.name)
	} else if v.foreign {
		m.violate("delete of the foreign volume %s", v.name)
	}
}

// AddSharedVolume adds a shared file system and returns its id.
func (m *Mock) AddSharedVolume(name, location string, gb int) (id string) {
	m.do(func() {
		id = m.newID()
		m.volumes = append(m.volumes, &volume{id: id, name: name, kind: "NVMe_Shared", location: location, gb: gb, foreign: true, created: m.now})
	})
	return id
}

func (m *Mock) viewVolume(v *volume) object {
	attached, first := []object{}, ""
	for _, id := range v.instances {
		attached = append(attached, object{"id": id, "hostname": m.byID[id].Hostname})
		first = cmp.Or(first, id)
	}
	out := object{
		"id": v.id, "name": v.name, "type": v.kind, "size": v.gb, "status": v.status(), "location": v.location,
		"is_os_volume": v.os, "created_at": timestamp(v.created), "instance_id": orNull(first), "instances": attached,
		"target": "vda", "ssh_key_ids": []string{}, "contract": "PAY_AS_YOU_GO", "mount_command": nil, "pseudo_path": nil,
		"base_hourly_cost": v.hourly(), "monthly_price": float64(v.gb) * pricePerGBMonth, "currency": m.cfg.Currency,
	}
	if v.shared() {
		path := "/" + v.name + "-" + v.id[len(v.id)-8:]
		export := "nfs." + strings.ToLower(v.location) + ".verda.invalid:" + path
		out = out.with(object{"pseudo_path": path, "target": export, "mount_command": "sudo mount -t nfs -o nconnect=16 " + export + " /mnt/" + v.name})
	}
	if v.inTrash() {
		out["deleted_at"] = timestamp(v.trashed)
	}
	return out
}

func (m *Mock) listVolumes(c *call, trash bool) reply {
	status := c.query.Get("status")
	var out []object
	for _, v := range m.volumes {
		if v.inTrash() == trash && (status == "" || status == v.status()) {
			out = append(out, m.viewVolume(v))
		}
	}
	for _, v := range m.purged {
		if view := m.viewPurged(v.id); !trash && view["status"] == "detached" && (status == "" || status == "detached") {
			out = append(out, view)
		}
	}
	return m.page(c, out)
}

func (m *Mock) getVolume(c *call) reply {
	if view := m.viewPurged(c.id); view != nil {
		return reply{200, view}
	}
	v := m.findVolume(c.id)
	if v == nil {
		return notFound("volume")
	}
	return reply{200, m.viewVolume(v)}
}

func (m *Mock) createVolume(c *call) reply {
	var in struct {
		Name, Type string
		Size       int
		Location   string `json:"location_code"`
	}
	if !c.decode(&in) || in.Name == "" || in.Size < 1 || !slices.Contains([]string{"HDD", "NVMe", "HDD_Shared", "NVMe_Shared"}, in.Type) {
		return invalid("name, size and a known type are required")
	}
	v := &volume{id: m.newID(), name: in.Name, kind: in.Type, gb: in.Size, location: cmp.Or(in.Location, defaultLocation), created: m.now}
	m.volumes = append(m.volumes, v)
	return reply{202, plain(v.id)}
}

type volumeAction struct {
	Action    string `json:"action"`
	IDs       idList `json:"id"`
	Instance  string `json:"instance_id"`
	Instances idList `json:"instance_ids"`
	Permanent bool   `json:"is_permanent"`
}

func (m *Mock) deleteVolume(c *call) reply {
	var a volumeAction
	if len(c.body) > 0 && !c.decode(&a) {
		return invalid("malformed body")
	}
	a.Action = "delete"
	return m.actOnVolume(a, c.id)
}

func (m *Mock) actOnVolumes(c *call) reply {
	var a volumeAction
	if !c.decode(&a) || len(a.IDs) == 0 {
		return invalid("action and id are required")
	}
	for _, id := range a.IDs {
		if out := m.actOnVolume(a, id); out.status != 202 {
			return out
		}
	}
	return reply{202, nil}
}

func (m *Mock) actOnVolume(a volumeAction, id string) reply {
	if m.viewPurged(id) != nil {
		return invalid("the volume has been deleted")
	}
	v := m.findVolume(id)
	if v == nil {
		return notFound("volume")
	}
	if a.Instances != nil {
		m.violate("instance_ids, which may replace the instances of the volume %s", v.name)
	}
	switch a.Action {
	case "attach":
		in := m.byID[a.Instance]
		if in == nil || !in.Ended.IsZero() || !v.attachable(in.Location) {
			return invalid("the volume cannot be attached to this instance")
		}
		if in.Foreign {
			m.violate("attach to the foreign instance %s", in.Hostname)
		}
		if in.Status != "running" && in.Status != "offline" { // Verda's Terraform provider waits for an address.
			return refuse(403, "forbidden_action", "Cannot attach a volume to an instance that is "+in.Status)
		}
		if m.cfg.AttachReplaces {
			v.instances = nil
		}
		m.attach(v, in)
	case "detach":
		if v.shared() {
			m.violate("detach of the shared volume %s", v.name)
		}
		for _, id := range slices.Clone(v.instances) {
			if a.Instance != "" && a.Instance != id {
				continue
			}
			if in := m.byID[id]; in.Foreign {
				m.violate("detach from the foreign instance %s", in.Hostname)
			}
			v.detach(id)
		}
	case "delete":
		m.recordDeletion(v)
		if v.status() == "attached" {
			return refuse(403, "forbidden_action", "Cannot delete an attached volume")
		}
		m.discard(v, a.Permanent)
	default:
		return invalid("unknown action")
	}
	return reply{202, nil}
}
