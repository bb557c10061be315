// Package preload chooses the models that new GPU machines read into memory before their first job.
// It queues nothing, so preloading never counts as work and never keeps a rented machine on.
package preload

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
)

const (
	// maxModels bounds the list. Far fewer fit into a machine's memory.
	maxModels = 32
	// The default template's models are requested every askEvery, and awaited for askWithin.
	askEvery  = 10 * time.Second
	askWithin = 3 * time.Second
)

// Scheduler forecasts the waiting jobs' turns, or returns nil.
type Scheduler interface{ Forecast() *policy.Forecast }

// Gateway lists the default template's models, named as in jobs.
type Gateway interface {
	DefaultModels(context.Context) ([]string, error)
}

// Planner runs on the leader. Only Round must not be called concurrently.
type Planner struct {
	*world.World
	Scheduler Scheduler
	Gateway   Gateway

	defaults []string
	asked    time.Time
	models   atomic.Pointer[[]string]
}

// Round updates the list while any machine wants one: the waiting jobs' models in the order of their
// turns, then the default template's. GPU machines are untrusted, so it only names shared models.
func (p *Planner) Round(ctx context.Context) error {
	if !slices.ContainsFunc(p.Machines(), func(m world.Machine) bool { return m.Report.WantsPreload }) {
		p.models.Store(nil)
		return nil
	}
	if time.Since(p.asked) >= askEvery {
		ctx, cancel := context.WithTimeout(ctx, askWithin)
		defer cancel()
		p.defaults, _ = p.Gateway.DefaultModels(ctx) // An older or absent gateway names none.
		p.asked = time.Now()
	}
	var models []string
	table, seen := p.Catalogue(), map[string]bool{}
	for _, name := range slices.Concat(p.waitingModels(), p.defaults) {
		if !seen[name] && len(models) < maxModels && isShared(table, name) {
			models = append(models, name)
		}
		seen[name] = true
	}
	p.models.Store(&models)
	return nil
}

func (p *Planner) waitingModels() (models []string) {
	forecast := p.Scheduler.Forecast()
	if forecast == nil {
		return nil
	}
	p.Jobs(func(t *jobs.Table) {
		for _, turn := range forecast.Told {
			if j, ok := t.Job(turn.Job); ok && j.State == jobs.Pending && !turn.Obstacle.Lasting {
				models = append(models, j.Models...)
			}
		}
	})
	return models
}

func isShared(table *catalogue.Table, name string) bool {
	if id, ok := catalogue.ParseQualified(name); ok {
		name = id.Name
	}
	return len(table.Folders(name)) > 0
}

// ModelsFor returns the list for the machine that sent a report. During a rehearsal or a rental
// check, a machine that has finished installing gets none, so that it reads only for their jobs.
func (p *Planner) ModelsFor(r operations.Report) []string {
	models := p.models.Load()
	if models == nil || !r.WantsPreload {
		return nil
	}
	t := p.Operations()
	step, _ := t.Renting.Check.Current()
	if r.Tasks[operations.SetUp].Phase == operations.Ready && (t.Rehearsal.Running() || step != "") {
		return nil
	}
	return *models
}
