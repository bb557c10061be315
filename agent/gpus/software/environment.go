package software

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// runEnvironment installs an environment and runs it until ctx ends. If it does not start, the
// error names the packs that are at fault.
func (k *Keeper) runEnvironment(ctx context.Context, m Machine, base install.Base, e operations.Environment, tell install.Tell) error {
	if err := k.awaitPackDependencies(ctx, tell); err != nil {
		return err
	}
	dir, err := k.in.Environment(ctx, base, e.Packs, tell)
	if err != nil {
		return err
	}
	warnings := install.Warnings(dir)
	tell(operations.Starting)
	k.locked(func() { k.folders[e.Key()] = dir })
	err = m.Beside(ctx, environmentExtra(base, dir, e), func() {
		k.recordWorking(base, e.Packs)
		tell(operations.Ready)
		k.locked(func() {
			if p, ok := k.report.Tasks[e.Key()]; ok {
				p.Warnings = warnings
				k.report.Tasks[e.Key()] = p
			}
		})
	})
	failure, ok := errors.AsType[*startFailure](err)
	if !ok {
		return err
	}

	d := diagnosis{
		start: func(ctx context.Context, packs []operations.Pin) error {
			subset := e
			subset.Packs = packs
			return k.testStart(ctx, m, base, subset)
		},
		sameLibraries: func(ctx context.Context, a, b []operations.Pin) (bool, error) {
			return k.in.SameLibraries(ctx, base, dir, a, b)
		},
	}
	k.locked(func() { d.working = slices.Clone(k.working[base]) })
	return k.confirmBlame(ctx, e, &d, failure, warnings)
}

// confirmBlame returns the error that names the packs at fault. Finding them can take several
// builds and starts, so it reports the suspects first.
func (k *Keeper) confirmBlame(ctx context.Context, e operations.Environment, d *diagnosis, failure *startFailure, warnings []operations.Fault) error {
	k.reportSuspects(e, failure, warnings)
	faults, err := d.faults(ctx, e.Packs, failure)
	switch {
	case err != nil:
		return errors.New(err.Error()) // drops any blame: the next attempt finds it properly
	case len(faults) == 0:
		return failure
	}
	return install.Blame(withWarnings(faults, warnings))
}

// reportSuspects shows a failed start in the machine's report and in its workers' logs. Suspects are
// sent as warnings, which servers of earlier releases also display, and which disable no pack.
func (k *Keeper) reportSuspects(e operations.Environment, failure *startFailure, warnings []operations.Fault) {
	suspects := withWarnings(slices.Clone(failure.suspects), warnings)
	var lines []string
	for _, s := range suspects {
		k.log.Warn("a node pack failed to load; checking the cause", "environment", e.Name, "pack", s.Pack, "output", s.Lines)
		lines = append(append(lines, "[comfyume] The node pack "+s.Pack+" failed to load:"), s.Lines...)
	}
	if len(suspects) == 0 {
		lines = append([]string{"[comfyume] ComfyUI failed to start with these node packs:"}, failure.lines...)
	}
	k.locked(func() {
		if p, ok := k.report.Tasks[e.Key()]; ok {
			if p.Phase == operations.Ready { // It ran on some GPUs before it failed on another.
				p.Phase = operations.Starting
			}
			p.Warnings = suspects
			k.report.Tasks[e.Key()] = p
		}
		for _, line := range lines {
			k.failedStarts = append(k.failedStarts, status.Line{At: time.Now().UnixMilli(), Text: "[" + e.Name + "] " + line})
		}
		k.failedStarts = k.failedStarts[max(0, len(k.failedStarts)-maxFailedStartLines):]
	})
}

const maxFailedStartLines = 200

// FailedStarts returns the errors of environments that recently failed to start, oldest first. Their
// processes are gone, so no worker's own log has them.
func (k *Keeper) FailedStarts() (lines []status.Line) {
	k.locked(func() { lines = slices.Clone(k.failedStarts) })
	return lines
}

// withWarnings starts each fault with what the pack's install.py left undone, which often explains it.
func withWarnings(faults, warnings []operations.Fault) []operations.Fault {
	for i, fault := range faults {
		for _, w := range warnings {
			if w.Pack == fault.Pack {
				summary := slices.DeleteFunc(slices.Clone(w.Lines), func(line string) bool { return !strings.HasPrefix(line, "install.py ") })
				room := max(0, operations.MaxFaultLines-len(summary))
				faults[i].Lines = append(summary, fault.Lines[max(0, len(fault.Lines)-room):]...)
			}
		}
	}
	return faults
}

// testStart builds an environment and stops it as soon as it has started.
func (k *Keeper) testStart(ctx context.Context, m Machine, base install.Base, e operations.Environment) error {
	k.log.Info("starting ComfyUI with fewer node packs to isolate the failure", "environment", e.Name, "packs", len(e.Packs))
	dir, err := k.in.Environment(ctx, base, e.Packs, func(operations.Phase) {})
	if err != nil {
		return err
	}
	x := environmentExtra(base, dir, e)
	x.testOnly = true
	if err := m.Beside(ctx, x, func() {}); !errors.Is(err, errTestStarted) {
		return cmp.Or(err, context.Canceled) // Beside only returns nil once ctx has ended
	}
	k.recordWorking(base, e.Packs)
	return nil
}

func environmentExtra(base install.Base, dir string, e operations.Environment) Extra {
	return Extra{Base: install.Base{Dir: base.Dir, Python: install.PythonOf(dir)}, Packs: install.PacksOf(dir), Environment: e}
}

// recordWorking remembers a list of packs that has started, which saves test starts later.
func (k *Keeper) recordWorking(base install.Base, packs []operations.Pin) {
	const remembered = 100
	k.locked(func() {
		lists := k.working[base]
		k.working[base] = append(lists[max(0, len(lists)-remembered):], packs)
	})
}
