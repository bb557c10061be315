package capacity

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
)

// refusal records why an idle machine didn't take a job. Whether a machine has a job's nodes, models
// and memory shows only once it is there, and another would do no better. So the job starts and
// keeps no machine until something changes that could help.
type refusal struct {
	policy.Obstacle
	downloads int64 // the downloadsStamp of the job's models
	stalled   bool  // its model was still being retried after downloadPatience
}

// downloadsStamp changes whenever one of some models is requested again, which also happens when
// its link or token is fixed.
func downloadsStamp(table *catalogue.Table, models []string) (stamp int64) {
	for _, row := range table.Models() {
		if row.Wanted != 0 && slices.ContainsFunc(models, row.Matches) {
			stamp += row.Wanted
		}
	}
	return stamp
}

// nightStamp changes with the remaining overnight renders, and whenever any model is requested again.
func (o *observation) nightStamp(table *catalogue.Table) string {
	var downloads int64
	for _, row := range table.Models() {
		downloads += row.Wanted
	}
	return checksum(o.night.Plan, o.night.unfinished, downloads)
}

// equipment identifies the software and hardware that a new machine would get.
func (o *observation) equipment() string {
	s := o.Renting
	parts := []any{o.table.Software.Revision, s.On, s.Types, s.Deployment, s.Volume, s.DiskGB, s.Image, s.Flags}
	if s.Containers {
		parts = append(parts, "containers", s.ContainerImage)
	}
	if hasMaxPrice(s) { // A model that one machine couldn't download may be on the next one's shared volume.
		parts = append(parts, s.MaxPrice.Hour, slices.ContainsFunc(o.table.Renting.Machines, func(row operations.Rented) bool {
			return row.WithoutVolume && row.Stage.Billable()
		}))
	}
	return checksum(parts...)
}

func checksum(values ...any) string {
	sum := sha256.Sum256(fmt.Appendln(nil, values...))
	return hex.EncodeToString(sum[:8])
}

// prospects holds the diagnosed forecast by job.
type prospects struct {
	told map[jobs.ID]policy.Told
	// moving is set if a queue that is too long to forecast has jobs that will start.
	moving bool
}

func (c *Controller) readProspects(o *observation, f *policy.Forecast) (p prospects) {
	if f == nil {
		return p
	}
	p.told, p.moving = map[jobs.ID]policy.Told{}, len(f.Told) >= policy.MaxForecast && f.Last.Start > 0
	for _, told := range c.diagnose(o, f) {
		p.told[told.Job] = told
	}
	return p
}

func (p prospects) willStart(id jobs.ID) bool {
	told, known := p.told[id]
	return told.Start > 0 || !known && p.moving
}

// expireRefusals gives another chance to the jobs whose obstacle may have gone. It requires c.mu.
func (c *Controller) expireRefusals(o *observation, p prospects) {
	m, table, equipment := &c.memory, c.Catalogue(), o.equipment()
	changed := equipment != m.equipment
	m.equipment, m.nightRefused = equipment, m.nightRefused && !changed
	maps.DeleteFunc(m.refused, func(id jobs.ID, r refusal) bool {
		j, open := c.Job(id)
		// The failure may have been an earlier attempt's, reported late.
		retrying := !r.stalled && p.told[id].Obstacle.Kind == policy.ModelDownloading
		expired := changed || !open || j.State != jobs.Pending || p.willStart(id) || retrying || downloadsStamp(table, j.Models) != r.downloads
		if expired {
			delete(m.waiting, id)
		}
		return expired
	})
}

// followJobs counts the runnable jobs, except those that are refused. It requires c.mu.
func (c *Controller) followJobs(o *observation, runnable []jobs.ID, leftOver map[jobs.ID]bool, freeSince int64, p prospects) {
	m, waiting := &c.memory, make(map[jobs.ID]int64, len(runnable))
	lacking := map[string]policy.Obstacle{} // by node class or model
	for _, r := range m.refused {
		if r.Name != "" {
			lacking[r.Name] = r.Obstacle
		}
	}
	for _, id := range runnable {
		waiting[id] = cmp.Or(m.waiting[id], o.Now)
		if p.willStart(id) { // A long download that stalls gets the full patience.
			waiting[id] = o.Now
		}
		if _, refused := m.refused[id]; refused {
			continue
		}
		var obstacle policy.Obstacle
		if freeSince != 0 {
			obstacle = obstacleAfter(p.told[id].Obstacle, o.Now-max(freeSince, waiting[id]))
		}
		j, _ := c.Job(id) // one that has just gone needs nothing
		for _, name := range slices.Concat(j.Classes, j.Models) {
			obstacle = cmp.Or(obstacle, lacking[name])
		}
		if obstacle.Lasting && !p.willStart(id) {
			m.refused[id] = refusal{obstacle, downloadsStamp(c.Catalogue(), j.Models), p.told[id].Obstacle.Kind == policy.ModelDownloading}
		} else {
			o.countJob(leftOver[id])
		}
	}
	m.waiting = waiting
}

// obstacleAfter returns the lasting obstacle of a job that a free machine has left untouched for
// some time, or zero if it is too early to tell.
func obstacleAfter(seen policy.Obstacle, untouched int64) policy.Obstacle {
	switch downloading := seen.Kind == policy.ModelDownloading; {
	case seen.Lasting:
	case untouched < jobPatience, downloading && untouched < downloadPatience:
		return policy.Obstacle{}
	case downloading:
		seen.Kind = policy.ModelFailed
	case !isLack(seen):
		seen.Kind = policy.NoSuitableGPU
	}
	seen.Lasting = true
	return seen
}
