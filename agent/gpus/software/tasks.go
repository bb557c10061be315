package software

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Machine runs what is installed.
type Machine interface {
	// Up reports whether a worker has answered, and why not if ComfyUI keeps ending.
	Up() (bool, error)
	// Move restarts the workers from another folder when their jobs are done.
	Move(ctx context.Context, dir string) error
	// Beside runs a further ComfyUI until ctx ends and its jobs are done, or it does not start.
	Beside(ctx context.Context, x Extra, ready func()) error
}

// task is one order.
type task struct {
	key         string // in reports
	environment string // its name, if it is one
	do          func(ctx context.Context, tell install.Tell) error
	stop        context.CancelFunc
}

// Keep carries out orders until ctx ends. It begins when ComfyUI itself has started, or has failed to: else
// a pack would be blamed for that.
func (k *Keeper) Keep(ctx context.Context, base install.Base, m Machine) {
	k.locked(func() { k.base = base })
	k.tell(operations.SetUp)(operations.Starting)
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { k.tidy(ctx) })
	running, up := map[string]task{}, false
	for Rest(ctx, 250*time.Millisecond) {
		k.locked(func() { up, base = up && base == k.base, k.base }) // another version must prove itself too
		if now, err := m.Up(); now {
			up = true
			k.tell(operations.SetUp)(operations.Ready)
			k.locked(func() {
				if base == k.base {
					k.report.Installed = k.installed.Installation
				}
			})
		} else if err != nil && !up {
			k.failed(operations.SetUp, err)
		}
		wanted := k.tasks(m, up)
		for id, t := range wanted {
			if _, runs := running[id]; !runs {
				var its context.Context
				its, t.stop = context.WithCancel(ctx)
				running[id] = t
				k.locked(func() { delete(k.report.Tasks, t.key) })
				all.Go(func() { k.insist(its, t.key, func(tell install.Tell) error { return t.do(its, tell) }) })
			}
		}
		k.retire(running, wanted)
	}
}

// retire stops what is no longer wanted: an environment when its successor is ready.
func (k *Keeper) retire(running, wanted map[string]task) {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys, awaited := map[string]bool{operations.SetUp: true}, map[string]string{}
	for _, t := range wanted {
		if t.environment != "" && k.report.Tasks[t.key].Phase != operations.Ready {
			awaited[t.environment] = t.key
		}
	}
	for id, t := range running {
		_, stays := wanted[id]
		if next := awaited[t.environment]; stays || next == t.key || next != "" && k.report.Tasks[t.key].Phase == operations.Ready {
			keys[t.key] = true
			continue
		}
		t.stop()
		delete(running, id)
	}
	maps.DeleteFunc(k.report.Tasks, func(key string, _ operations.Progress) bool { return !keys[key] })
	maps.DeleteFunc(k.since, func(key string, _ time.Time) bool { return !keys[key] })
	maps.DeleteFunc(k.folders, func(key, _ string) bool { return !keys[key] })
}

// tasks are the orders. What is made over ComfyUI is another task when that is another.
func (k *Keeper) tasks(m Machine, up bool) map[string]task {
	k.mu.Lock()
	defer k.mu.Unlock()
	o, base, out := cmp.Or(k.orders, &operations.Orders{}), k.base, map[string]task{}
	if pin := k.target(); k.cfg.Installs() && pin.Version != "" && !k.installed.Satisfies(pin) {
		key := operations.VersionKey(pin.Version)
		out[key+k.installed.PinID(pin)] = task{key: key, do: func(ctx context.Context, tell install.Tell) error { return k.move(ctx, m, pin, tell) }}
	}
	if v := o.Trial; k.cfg.Installs() && v != "" {
		key := operations.TrialKey(v)
		out[key] = task{key: key, do: func(ctx context.Context, tell install.Tell) error {
			installed, err := k.releases.Release(ctx, operations.FindPin(o.Pins, v), tell)
			if err != nil {
				return err
			}
			return k.beside(ctx, m, key, installed.Dir, Extra{Base: baseOf(installed), Trial: v})
		}}
	}
	if !up {
		return out
	}
	for _, e := range o.Environments {
		out[e.Key()+base.Dir] = task{key: e.Key(), environment: e.Name, do: func(ctx context.Context, tell install.Tell) error {
			return k.runEnvironment(ctx, m, base, e, tell)
		}}
	}
	for key, needs := range o.Previews {
		out[key+base.Dir] = task{key: key, do: func(ctx context.Context, _ install.Tell) error {
			lines, err := k.in.Preview(ctx, base, needs)
			if err == nil {
				k.locked(func() { k.report.Tasks[key] = operations.Progress{Phase: operations.Ready, Lines: lines} })
			}
			return err
		}}
	}
	return out
}

func (k *Keeper) move(ctx context.Context, m Machine, pin operations.Pinned, tell install.Tell) error {
	installed, err := k.releases.Release(ctx, pin, tell)
	if err != nil {
		return err
	}
	tell(operations.Starting)
	if err = m.Move(ctx, installed.Dir); err == nil {
		k.locked(func() {
			k.installed, k.base = installed, baseOf(installed)
			k.report.Version, k.report.Installed = installed.Version, operations.Installation{}
			// Keep reports it as ready once the restarted ComfyUI answers.
			k.report.Tasks[operations.SetUp], k.since[operations.SetUp] = operations.Progress{Phase: operations.Starting}, time.Now()
		})
	}
	return err
}

func (k *Keeper) beside(ctx context.Context, m Machine, key, dir string, x Extra) error {
	k.tell(key)(operations.Starting)
	k.locked(func() { k.folders[key] = dir })
	return m.Beside(ctx, x, func() { k.tell(key)(operations.Ready) })
}

// tidy leaves on the share what has proved to start, and removes what has long been unused.
func (k *Keeper) tidy(ctx context.Context) {
	tried, tidied := map[string]time.Time{}, time.Now()
	for Rest(ctx, time.Second) {
		var used, proved []string
		k.locked(func() {
			if k.cfg.Installs() {
				k.folders[operations.SetUp] = k.base.Dir
			}
			for key, dir := range k.folders {
				if used = append(used, dir); k.report.Tasks[key].Phase == operations.Ready {
					proved = append(proved, dir)
				}
			}
		})
		for _, dir := range proved {
			if time.Since(tried[dir]) < time.Hour {
				continue
			}
			tried[dir] = time.Now()
			if err := k.in.Publish(ctx, dir); err != nil && ctx.Err() == nil {
				k.log.Warn("could not cache the installation on the shared volume; the next machine will install from scratch", "err", err)
			}
			k.locked(func() { k.report.Saving = k.report.Saving && dir != k.base.Dir })
		}
		if time.Since(tidied) > time.Hour {
			tidied = time.Now()
			k.in.Tidy(used...)
		}
	}
}
