package verdamock

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"
)

// Deployment describes a container deployment whose replicas have one GPU and serve one request at a time.
type Deployment struct {
	Name      string
	Compute   string // a GPU model; "" means H100
	Spot      bool
	Min, Max  int           // replicas; a Max of 0 means 10
	DownDelay time.Duration // 0 means five minutes
	TTL       time.Duration // of a request, waiting and running together; 0 means ten hours
	StartTime time.Duration // 0 means one minute
}

// Replica is a copy of one replica's state. It is billed from Started until it is gone.
type Replica struct {
	ID      string
	State   string // "starting", "running", "terminating" (after SIGTERM) or "gone"
	Started time.Time

	// These are set if the deployment was created through the API.
	Image   string
	Command []string          // the entrypoint and its arguments
	Env     []string          // NAME=value, with secrets resolved
	Mounts  map[string]string // the ID of the persistent storage at each path
}

// WorkFunc serves one request on a replica. ctx ends when the replica is killed or the request expires.
type WorkFunc func(ctx context.Context, deployment, replica string)

// gracePeriod is the time between SIGTERM and SIGKILL.
const gracePeriod = 30 * time.Second

type deployment struct {
	Deployment
	container *container // nil unless it was created through the API
	gpus      int
	disk      string // ID
	price     float64
	created   time.Time
	paused    bool
	replicas  []*replica
	waiting   []*request
	log       []logEntry
	stale     []staleScaling // oldest first
	goneAt    time.Time      // zero unless it is being deleted
	downAt    time.Time      // when the surplus replicas are stopped; zero if there are none
}

type replica struct {
	Replica
	due       time.Time // of its next state change
	serving   *request
	paidUntil time.Time // see billIntervals
	stuck     string    // the status from Config.ReplicaOutcome
}

type request struct {
	assigned chan string // receives a replica's id, once
	cancel   context.CancelFunc
}

// AddDeployment adds a deployment, as its owner would in the console.
func (m *Mock) AddDeployment(d Deployment) {
	d.Compute, d.Max = cmp.Or(d.Compute, "H100"), cmp.Or(d.Max, 10)
	d.DownDelay, d.TTL, d.StartTime = cmp.Or(d.DownDelay, 5*time.Minute), cmp.Or(d.TTL, 10*time.Hour), cmp.Or(d.StartTime, time.Minute)
	types := instanceTypes()
	i := slices.IndexFunc(types, func(t instanceType) bool { return t.model == d.Compute && t.gpus == 1 })
	if i < 0 {
		panic("verdamock: unknown compute " + d.Compute)
	}
	m.do(func() {
		price := types[i].hourly(m.cfg.Currency, d.Spot) * serverlessMarkup
		m.deployments = append(m.deployments, &deployment{Deployment: d, gpus: 1, price: price, created: m.now})
		m.settle()
	})
}

// Endpoint is the address of a deployment's request queue.
func (m *Mock) Endpoint(name string) (url string) {
	m.do(func() { url = m.endpoint(name) })
	return url
}

func (m *Mock) endpoint(name string) string { return m.base + "/containers/" + name }

// Replicas returns the replicas of a deployment that are not gone, oldest first.
func (m *Mock) Replicas(name string) (out []Replica) {
	m.do(func() {
		for _, r := range cmp.Or(m.findDeployment(name), &deployment{}).listed() {
			out = append(out, r.Replica)
		}
	})
	return out
}

func (m *Mock) findDeployment(name string) *deployment {
	i := slices.IndexFunc(m.deployments, func(d *deployment) bool { return d.Name == name })
	if i < 0 {
		return nil
	}
	return m.deployments[i]
}

func (d *deployment) events(consider func(time.Time)) {
	consider(d.downAt)
	consider(d.goneAt)
	for _, r := range d.replicas {
		consider(r.due)
		consider(r.paidUntil)
	}
}

func (m *Mock) setState(d *deployment, r *replica, state string, lasts time.Duration) {
	r.State, r.due = state, m.now.Add(lasts)
	if hook := m.cfg.OnReplica; hook != nil && r.stuck == "" {
		snapshot := r.Replica
		m.hooks = append(m.hooks, func() { hook(d.Name, snapshot) })
	}
}

// scale applies the documented rules: only waiting requests are load, so a replica that is serving a
// request is stopped like an idle one.
func (m *Mock) scale(d *deployment) {
	var live []*replica
	busy := 0
	for _, r := range d.replicas {
		switch due := !r.due.After(m.now); {
		case due && r.State == "starting" && r.stuck == "":
			m.setState(d, r, "running", 0)
		case due && r.State == "terminating":
			m.setState(d, r, "gone", 0)
			if r.serving != nil {
				r.serving.cancel()
			}
		}
		if r.State == "running" && r.serving == nil && len(d.waiting) > 0 {
			r.serving, d.waiting = d.waiting[0], d.waiting[1:]
			r.serving.assigned <- r.ID
		}
		if r.State == "starting" || r.State == "running" {
			live = append(live, r)
			if r.serving != nil {
				busy++
			}
		}
	}
	d.replicas = slices.DeleteFunc(d.replicas, func(r *replica) bool { return r.State == "gone" })

	wanted := d.Min
	if len(d.waiting) > 0 {
		wanted = min(max(wanted, busy+len(d.waiting)), d.Max)
	}
	stopped := d.paused || m.bill.Total() >= m.funds
	if stopped {
		wanted = 0
	}
	for range wanted - len(live) {
		r := &replica{Replica: Replica{ID: m.newID(), State: "starting", Started: m.now}, due: m.now.Add(d.StartTime)}
		m.configure(d, &r.Replica)
		m.decideOutcome(d, r)
		d.replicas = append(d.replicas, r)
	}
	for i := len(live) - 1; i >= 0 && len(live) > wanted; i-- {
		if r := live[i]; r.stuck != "" {
			live = slices.Delete(live, i, i+1)
			d.replicas = slices.DeleteFunc(d.replicas, func(other *replica) bool { return other == r })
		}
	}
	m.billIntervals(d)
	switch {
	case wanted >= len(live):
		d.downAt = time.Time{}
	case stopped || !d.downAt.IsZero() && !d.downAt.After(m.now):
		d.downAt = time.Time{}
		for _, r := range live[wanted:] {
			m.setState(d, r, "terminating", cmp.Or(m.cfg.StopTime, gracePeriod))
		}
	case d.downAt.IsZero():
		d.downAt = m.now.Add(cmp.Or(m.cfg.StopTime, d.DownDelay))
	}
}

// serveEndpoint queues a request and holds it until a replica has served it.
func (m *Mock) serveEndpoint(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	req := &request{assigned: make(chan string, 1), cancel: cancel}
	var d *deployment
	var ttl time.Duration
	m.do(func() {
		d = m.findDeployment(r.PathValue("id"))
		if d != nil && r.Header.Get("Authorization") != "" {
			ttl = d.TTL
			d.waiting = append(d.waiting, req)
			m.scale(d)
		}
	})
	if ttl == 0 { // Verda also answers 404 to a request without a key
		send(w, notFound("deployment"))
		return
	}
	defer time.AfterFunc(ttl, cancel).Stop()
	defer m.do(func() {
		d.waiting = slices.DeleteFunc(d.waiting, func(other *request) bool { return other == req })
		for _, r := range d.replicas {
			if r.serving == req {
				r.serving = nil
			}
		}
		m.scale(d)
	})
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
			m.Advance()
		case id := <-req.assigned:
			if m.cfg.Work == nil {
				continue
			}
			m.cfg.Work(ctx, d.Name, id)
			if ctx.Err() == nil {
				send(w, reply{200, plain("done\n")})
				return
			}
		}
	}
	send(w, refuse(502, "server_error", "The request expired or its replica ended"))
}

func (m *Mock) onDeployment(handler func(*deployment, *call) reply) func(*call) reply {
	return func(c *call) reply {
		d := m.findDeployment(c.id)
		if d == nil {
			return notFound("deployment")
		}
		return handler(d, c)
	}
}

func (m *Mock) getDeployment(d *deployment, _ *call) reply {
	return reply{200, object{
		"name": d.Name, "is_spot": d.Spot, "compute": object{"name": d.Compute, "size": d.gpus},
		"containers":        []object{d.viewContainer()},
		"endpoint_base_url": m.endpoint(d.Name), "created_at": timestamp(d.created),

		"container_registry_settings": object{"is_private": false},
	}}
}

func (m *Mock) listDeployments(c *call) reply {
	out := []any{}
	for _, d := range m.deployments {
		out = append(out, m.getDeployment(d, c).body)
	}
	return reply{200, out}
}

// staleScaling is what reads still return after a change.
type staleScaling struct {
	reply reply
	until time.Time
}

func (m *Mock) readScaling(d *deployment, c *call) reply {
	d.stale = slices.DeleteFunc(d.stale, func(s staleScaling) bool { return !s.until.After(m.now) })
	if len(d.stale) > 0 {
		return d.stale[0].reply
	}
	return getScaling(d, c)
}

func (m *Mock) changeScaling(d *deployment, c *call) reply {
	d.stale = append(d.stale, staleScaling{getScaling(d, c), m.now.Add(m.cfg.ScalingLag)})
	return patchScaling(d, c)
}

func getScaling(d *deployment, _ *call) reply {
	return reply{200, object{
		"min_replica_count": d.Min, "max_replica_count": d.Max, "concurrent_requests_per_replica": 1,
		"scale_down_policy": object{"delay_seconds": int(d.DownDelay.Seconds())}, "scale_up_policy": object{"delay_seconds": 0},
		"queue_message_ttl_seconds": int(d.TTL.Seconds()), "scaling_triggers": object{"queue_load": object{"threshold": 1}},
	}}
}

// patchScaling changes only the fields that were sent.
func patchScaling(d *deployment, c *call) reply {
	var in struct {
		Min  int `json:"min_replica_count"`
		Max  int `json:"max_replica_count"`
		TTL  int `json:"queue_message_ttl_seconds"`
		Down struct {
			Delay int `json:"delay_seconds"`
		} `json:"scale_down_policy"`
	}
	in.Min, in.Max, in.TTL, in.Down.Delay = d.Min, d.Max, int(d.TTL.Seconds()), int(d.DownDelay.Seconds())
	if !c.decode(&in) || in.Min < 0 || in.Max < max(in.Min, 1) || in.TTL < 1 || in.Down.Delay < 1 {
		return invalid("invalid scaling options")
	}
	if in.Max > 1000 || in.TTL > 86400 || in.Down.Delay > 3600 { // from Verda's CLI
		return invalid("a scaling option is too large")
	}
	d.Min, d.Max = in.Min, in.Max
	d.TTL, d.DownDelay = time.Duration(in.TTL)*time.Second, time.Duration(in.Down.Delay)*time.Second
	return getScaling(d, c)
}

func setPaused(paused bool) func(*deployment, *call) reply {
	return func(d *deployment, _ *call) reply {
		d.paused = paused
		return reply{204, nil}
	}
}

func purgeQueue(d *deployment, _ *call) reply {
	for _, req := range d.waiting {
		req.cancel()
	}
	d.waiting = nil
	return reply{204, nil}
}
