package agent

import (
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// metrics reads its figures from the tables when it is asked. No label ever
// holds a user's name or a job's id.
type metrics struct {
	source ui.Source
	health *life.Health
	space  func() *status.Space

	info, jobs, online, people, workers, nodes, ready, check, checkAge, index, copied, leads, voters, writable, disk, diskFree, diskFull, files, missing, damaged, scrubbed, atRisk, made, proven, kept, attention, price *prometheus.Desc
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("comfyume_"+name, help, labels, nil)
}

// newMetrics registers everything this node tells about itself.
func newMetrics(reg prometheus.Registerer, source ui.Source, h *life.Health, space func() *status.Space) error {
	m := &metrics{
		source: source, health: h, space: space,
		info:      desc("agent_info", "Always 1. The version label identifies the running build.", "version"),
		jobs:      desc("jobs_current", "Jobs by state.", "state"),
		online:    desc("people_online_current", "Users with a workshop page open."),
		people:    desc("people_current", "Users who can sign in."),
		workers:   desc("workers_current", "GPUs (ComfyUI workers) by state.", "state"),
		ready:     desc("health_ready", "1 if this machine is ready to accept work."),
		check:     desc("health_check_ok", "1 if the health check passed recently.", "check"),
		checkAge:  desc("health_check_age_seconds", "Seconds since the health check last passed, or -1 if it never has.", "check"),
		nodes:     desc("nodes_current", "Workshop machines by state.", "state"),
		index:     desc("log_last_index", "Index of the latest entry in the replicated log."),
		copied:    desc("log_copied_index", "Highest log index replicated to two servers, or 0 if unknown."),
		leads:     desc("log_leader", "1 if this server is the leader."),
		voters:    desc("log_voters_current", "Number of voting servers."),
		writable:  desc("log_writable", "1 if the workshop is accepting changes, as seen from this machine."),
		disk:      desc("disk_used_ratio", "Fraction of the state folder's disk in use."),
		files:     desc("files_here_current", "Workshop files stored on this machine."),
		missing:   desc("files_missing_current", "Workshop files that should be stored on this machine but are missing."),
		damaged:   desc("files_damaged_total", "Corrupt files found by integrity checks."),
		scrubbed:  desc("files_scrubbed_timestamp_seconds", "Unix timestamp of the last full integrity check, or 0 if none has completed."),
		atRisk:    desc("files_at_risk_current", "Files stored on only one machine, as seen from this machine."),
		made:      desc("backup_last_success_timestamp_seconds", "Unix timestamp of the latest backup, or 0 if it is incomplete or no backup exists.", "place"),
		proven:    desc("backup_last_proven_restore_timestamp_seconds", "Unix timestamp of the last successful restore drill with the current kit, or 0 if there is none.", "place"),
		kept:      desc("backup_in_order", "1 if backups to this target are healthy.", "place"),
		attention: desc("attention_current", "Problems that need attention, by cause. These are the problems that --notify reports.", "cause"),
		price:     desc("cost_per_hour", "Total hourly cost of the running machines.", "currency"),
		diskFree:  desc("disk_free_bytes", "Free space on the state folder's disk, in bytes."),
		diskFull:  desc("disk_full_seconds", "Estimated seconds until the state folder's disk is 90% full, based on the last few hours, or +Inf if usage is not growing."),
	}
	for _, c := range []prometheus.Collector{m, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})} {
		if err := reg.Register(c); err != nil {
			return err
		}
	}
	return nil
}

// Describe lists the figures.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.info, m.jobs, m.online, m.people, m.workers, m.nodes, m.ready, m.check, m.checkAge, m.index, m.copied, m.leads, m.voters, m.writable, m.disk, m.diskFree, m.diskFull, m.files, m.missing, m.damaged, m.scrubbed, m.atRisk, m.made, m.proven, m.kept, m.attention, m.price} {
		ch <- d
	}
}

// Collect reads them.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	v := m.source.View()
	gauge(m.info, 1, v.Head.Version)
	for state, n := range map[jobs.State]int{jobs.Pending: v.Counts.Waiting, jobs.Running: v.Counts.Running, jobs.Done: v.Counts.Done, jobs.Failed: v.Counts.Failed, jobs.Cancelled: v.Counts.Cancelled} {
		gauge(m.jobs, float64(n), string(state))
	}
	gauge(m.online, float64(v.Counts.Online))
	allowed := 0
	for _, p := range v.People {
		if !p.Disabled {
			allowed++
		}
	}
	gauge(m.people, float64(allowed))
	states := map[string]int{}
	for _, w := range v.Workers {
		states[w.State]++
	}
	for state, n := range states {
		gauge(m.workers, float64(n), state)
	}
	r := m.health.Report()
	gauge(m.ready, number(r.Ready))
	for _, c := range r.Checks {
		gauge(m.check, number(c.OK), c.Name)
		gauge(m.checkAge, c.Age, c.Name)
	}
	machines := map[string]int{}
	for _, n := range v.Nodes {
		machines[n.State]++
	}
	for state, n := range machines {
		gauge(m.nodes, float64(n), state)
	}
	gauge(m.index, float64(v.Log.Last))
	gauge(m.copied, float64(v.Log.Copied))
	gauge(m.leads, number(v.Head.Leader == v.Head.Node))
	gauge(m.voters, float64(v.Head.Voters))
	gauge(m.writable, number(v.Head.ReadOnly == ""))
	gauge(m.atRisk, float64(v.Counts.AtRisk))
	for _, b := range v.Backups {
		whole := b.Made
		if b.Missing > 0 {
			whole = 0
		}
		gauge(m.made, float64(whole)/1000, b.Place)
		gauge(m.proven, float64(b.Proven)/1000, b.Place)
		gauge(m.kept, number(b.Problem == ""), b.Place)
	}
	m.collectDisk(ch, gauge)
	m.collectNeeds(v, gauge)
}

func (m *metrics) collectNeeds(v status.View, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	causes, prices := map[string]float64{}, map[string]float64{}
	for _, p := range slices.Concat(v.Attention, v.Unlisted) {
		if p.Cause != "" {
			causes[p.Cause]++
		}
	}
	for _, n := range v.Nodes {
		if n.Price > 0 && n.State == reports.StateAlive {
			prices[n.Currency] += float64(n.Price) / 1e6
		}
	}
	for d, all := range map[*prometheus.Desc]map[string]float64{m.attention: causes, m.price: prices} {
		for label, n := range all {
			gauge(d, n, label)
		}
	}
}

// collectDisk leaves out what is not known.
func (m *metrics) collectDisk(ch chan<- prometheus.Metric, gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	s := m.space()
	if s.Keeper {
		gauge(m.files, float64(s.Here))
		gauge(m.missing, float64(s.Missing))
		gauge(m.scrubbed, float64(s.Scrubbed)/1000)
		ch <- prometheus.MustNewConstMetric(m.damaged, prometheus.CounterValue, float64(s.Found))
	}
	if s.Used < 0 {
		return
	}
	gauge(m.disk, float64(s.Used)/100)
	gauge(m.diskFree, float64(s.Free))
	switch {
	case s.Full >= 0:
		gauge(m.diskFull, float64(s.Full))
	case s.Full == status.FullNever:
		gauge(m.diskFull, math.Inf(1))
	}
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
