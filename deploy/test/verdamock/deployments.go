package verdamock

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The required fields follow Verda's OpenAPI specification, as copied in openapi/ of
// github.com/api-evangelist/datacrunch at 039dfa97. The rule on "latest" is the Go SDK's. The forms of
// deployment and variable names are from Verda's CLI. Secrets' names and the refusals' wording are assumed.

// maxText limits each argument and variable. It is undocumented, but 3nd3r1/polku,
// Arpan-206/HackJunction2026 and BaseIntelligence/base on GitHub all work around it.
const maxText = 253

var variableName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*$`)

var resourceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

type container struct {
	Name, Image string
	Port        int  `json:"exposed_port"`
	Cached      bool `json:"should_use_cached_image"`
	Healthcheck object
	Overrides   struct {
		Enabled    bool     `json:"enabled"`
		Entrypoint []string `json:"entrypoint"`
		Cmd        []string `json:"cmd"`
	} `json:"entrypoint_overrides"`
	Env    []variable
	Mounts []struct {
		Type   string `json:"type"`
		Path   string `json:"mount_path"`
		Volume string `json:"volume_id,omitempty"`
	} `json:"volume_mounts"`
}

type variable struct {
	Name  string `json:"name"`
	Value string `json:"value_or_reference_to_secret"`
	Type  string `json:"type"`
}

type deploymentRequest struct {
	Name    string
	Spot    bool `json:"is_spot"`
	Compute struct {
		Name string
		Size int
	}
	Containers []container
	Scaling    json.RawMessage
}

// missingField returns the first dotted path that a JSON object lacks, or "".
func missingField(body []byte, paths string) string {
	for path := range strings.FieldsSeq(paths) {
		value := body
		for name := range strings.SplitSeq(path, ".") {
			var fields map[string]json.RawMessage
			if json.Unmarshal(value, &fields) != nil || fields[name] == nil {
				return path
			}
			value = fields[name]
		}
	}
	return ""
}

const requiredDeploymentFields = `name containers compute.name compute.size
	container_registry_settings.is_private container_registry_settings.credentials
	scaling.min_replica_count scaling.max_replica_count scaling.queue_message_ttl_seconds scaling.concurrent_requests_per_replica
	scaling.scale_down_policy.delay_seconds scaling.scale_up_policy.delay_seconds scaling.scaling_triggers.queue_load.threshold
	scaling.scaling_triggers.cpu_utilization.enabled scaling.scaling_triggers.cpu_utilization.threshold
	scaling.scaling_triggers.gpu_utilization.enabled scaling.scaling_triggers.gpu_utilization.threshold`

func (m *Mock) createDeployment(c *call) reply {
	var in deploymentRequest
	switch missing := missingField(c.body, requiredDeploymentFields); {
	case missing != "":
		return invalid(missing + " is required")
	case !c.decode(&in) || !resourceName.MatchString(in.Name):
		return invalid("invalid deployment")
	case m.findDeployment(in.Name) != nil:
		return refuse(409, "conflict", "A deployment with this name already exists")
	case m.cfg.MaxDeployments > 0 && len(m.deployments) >= m.cfg.MaxDeployments:
		return invalid("The project's deployment quota has been reached")
	}
	d := &deployment{Deployment: Deployment{Name: in.Name, StartTime: m.cfg.BootTime}, created: m.now, disk: m.newID()}
	if why := m.define(d, in); why != "" {
		return invalid(why)
	}
	if out := patchScaling(d, &call{body: in.Scaling}); out.status != 200 {
		return out
	}
	m.deployments = append(m.deployments, d)
	return reply{201, m.getDeployment(d, c).body}
}

// define applies a request's hardware and whole container, or says why they are invalid.
func (m *Mock) define(d *deployment, in deploymentRequest) string {
	types := instanceTypes()
	i := slices.IndexFunc(types, func(t instanceType) bool { return t.model == in.Compute.Name && t.gpus == in.Compute.Size })
	if i < 0 || len(in.Containers) != 1 {
		return "a known compute resource and one container are required"
	}
	next := in.Containers[0]
	if next.Port < 1 || !strings.Contains(next.Image, ":") || strings.HasSuffix(next.Image, ":latest") {
		return "a port and an image with a specific tag are required"
	}
	for _, argument := range slices.Concat(next.Overrides.Entrypoint, next.Overrides.Cmd) {
		if len([]rune(argument)) > maxText {
			return "each argument must be at most 253 characters"
		}
	}
	for _, v := range next.Env {
		if !variableName.MatchString(v.Name) || len([]rune(v.Value)) > maxText {
			return "each variable needs an upper-case name and a value of at most 253 characters"
		}
		if v.Type != "plain" && (v.Type != "secret" || m.secrets[v.Value] == "") {
			return "invalid environment variable " + v.Name
		}
	}
	for _, mount := range next.Mounts {
		if v := m.findVolume(mount.Volume); mount.Type == "shared" && (v == nil || !v.shared()) {
			return "unknown shared volume"
		}
	}
	d.container, d.Compute, d.gpus, d.Spot = &next, in.Compute.Name, in.Compute.Size, in.Spot
	d.price = types[i].hourly(m.cfg.Currency, d.Spot) * serverlessMarkup
	return ""
}

// containerName is derived from the image in the specification's examples, so a client must read it.
const containerName = "image-0"

func (m *Mock) patchDeployment(d *deployment, c *call) reply {
	in := deploymentRequest{Spot: d.Spot}
	in.Compute.Name, in.Compute.Size = d.Compute, d.gpus
	if !c.decode(&in) || len(in.Containers) != 1 || in.Containers[0].Name != containerName {
		return invalid("the name of the container to update is required")
	}
	if d.container == nil || len(d.replicas) > 0 {
		m.violate("updated the deployment %s, which is foreign or has replicas", d.Name)
	}
	if why := m.define(d, in); why != "" {
		return invalid(why)
	}
	m.killReplicas(d)
	return m.getDeployment(d, c)
}

func (m *Mock) deleteDeployment(d *deployment, _ *call) reply {
	if d.container == nil {
		m.violate("deleted the foreign deployment %s", d.Name)
	}
	if m.cfg.DeleteTime > 0 {
		d.paused, d.goneAt = true, cmp.Or(d.goneAt, m.now.Add(m.cfg.DeleteTime))
		return refuse(504, "server_error", "Timed out waiting for the deletion")
	}
	m.removeDeployment(d)
	return reply{200, nil}
}

func (m *Mock) killReplicas(d *deployment) {
	for _, r := range d.replicas {
		m.setState(d, r, "terminating", 0)
		m.setState(d, r, "gone", 0)
	}
	d.replicas = nil
}

func (m *Mock) removeDeployment(d *deployment) {
	m.killReplicas(d)
	m.deployments = slices.DeleteFunc(m.deployments, func(other *deployment) bool { return other == d })
}

// RemoveDeployment deletes a deployment, as its owner would in the console.
func (m *Mock) RemoveDeployment(name string) {
	m.do(func() { m.removeDeployment(m.findDeployment(name)) })
}

// PauseDeployment pauses or resumes a deployment, as its owner would in the console.
func (m *Mock) PauseDeployment(name string, paused bool) {
	m.do(func() { m.findDeployment(name).paused = paused })
}

// Deployments returns the names of all deployments.
func (m *Mock) Deployments() (names []string) {
	m.do(func() {
		for _, d := range m.deployments {
			names = append(names, d.Name)
		}
	})
	return names
}

// StopReplica evicts a replica. Another starts if the minimum count requires it.
func (m *Mock) StopReplica(id string) {
	m.do(func() {
		for _, d := range m.deployments {
			for _, r := range d.replicas {
				if r.ID == id {
					m.setState(d, r, "terminating", cmp.Or(m.cfg.StopTime, gracePeriod))
				}
			}
		}
		m.settle()
	})
}

func (d *deployment) viewContainer() object {
	c := d.container
	if c == nil {
		return object{"name": containerName, "image": object{"image": "comfyume"}, "exposed_port": 8080}
	}
	return object{
		"name": containerName, "image": object{"image": c.Image, "last_updated_at": timestamp(d.created)}, "exposed_port": c.Port,
		"healthcheck": c.Healthcheck, "entrypoint_overrides": c.Overrides, "env": c.Env, "volume_mounts": c.Mounts,
		"should_use_cached_image": c.Cached,
	}
}

// configure gives a new replica its deployment's current definition.
func (m *Mock) configure(d *deployment, r *Replica) {
	c := d.container
	if c == nil {
		return
	}
	r.Image, r.Mounts = c.Image, map[string]string{}
	references := []string{"$$", "$"} // as Kubernetes expands them
	for _, v := range c.Env {
		if v.Type == "secret" {
			v.Value = m.secrets[v.Value]
		}
		r.Env = append(r.Env, v.Name+"="+v.Value)
		references = append(references, "$("+v.Name+")", v.Value)
	}
	if c.Overrides.Enabled {
		for _, argument := range slices.Concat(c.Overrides.Entrypoint, c.Overrides.Cmd) {
			r.Command = append(r.Command, strings.NewReplacer(references...).Replace(argument))
		}
	}
	for _, mount := range c.Mounts {
		r.Mounts[mount.Path] = cmp.Or(mount.Volume, d.disk)
	}
}

// listCompute reports a GPU model as available if its first instance type is in stock anywhere.
func (m *Mock) listCompute(*call) reply {
	var out []object
	for _, t := range instanceTypes() {
		if !slices.ContainsFunc(out, func(o object) bool { return o["name"] == t.model && o["size"] == t.gpus }) {
			available := m.getStock(&call{id: t.name}).body
			out = append(out, object{"name": t.model, "size": t.gpus, "is_available": available})
		}
	}
	return reply{200, out}
}

// Secrets returns the values of all secrets by name.
func (m *Mock) Secrets() (out map[string]string) {
	m.do(func() { out = maps.Clone(m.secrets) })
	return out
}

func (m *Mock) listSecrets(*call) reply {
	out := []object{}
	for _, name := range slices.Sorted(maps.Keys(m.secrets)) {
		out = append(out, object{"name": name, "created_at": timestamp(m.now), "secret_type": "generic"})
	}
	return reply{200, out}
}

func (m *Mock) createSecret(c *call) reply {
	var in struct{ Name, Value string }
	if !c.decode(&in) || !resourceName.MatchString(in.Name) || in.Value == "" || m.secrets[in.Name] != "" {
		return invalid("invalid or existing secret: " + string(c.body))
	}
	m.secrets[in.Name] = in.Value
	return reply{201, nil}
}

func (m *Mock) deleteSecret(c *call) reply {
	if m.secrets[c.id] == "" {
		return notFound("secret")
	}
	refers := func(v variable) bool { return v.Type == "secret" && v.Value == c.id }
	for _, d := range m.deployments {
		if d.container != nil && slices.ContainsFunc(d.container.Env, refers) && c.query.Get("force") != "true" {
			return invalid("the secret is used in a deployment")
		}
	}
	delete(m.secrets, c.id)
	return reply{200, nil}
}
