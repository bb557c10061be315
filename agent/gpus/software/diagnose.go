package software

import (
	"context"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// startFailure is a failed start of an environment that one of its packs may have caused.
type startFailure struct {
	lines []string
	// suspects are the packs whose import failed or never finished. It is empty if ComfyUI exited
	// at some other point.
	suspects []operations.Fault
}

func (f *startFailure) Error() string { return (&install.Failure{Lines: f.lines}).Error() }

func (f *startFailure) suspect(pack string) (operations.Fault, bool) {
	i := slices.IndexFunc(f.suspects, func(s operations.Fault) bool { return s.Pack == pack })
	if i < 0 {
		return operations.Fault{}, false
	}
	return f.suspects[i], true
}

// diagnosis finds the packs that are responsible for a failed start.
//
// Packs are in the order of their approval, and a pack is at fault if adding it to the working
// packs before it makes the start fail. That is usually the pack whose import failed, but it is a
// later one if that changed a library which the failed pack needs.
type diagnosis struct {
	// start builds and starts an environment without giving it jobs. It returns a *startFailure if
	// the start fails, and any other error if the result is unknown.
	start func(context.Context, []operations.Pin) error
	// sameLibraries reports whether two lists of packs resolve to the same libraries.
	sameLibraries func(ctx context.Context, a, b []operations.Pin) (bool, error)
	// working are the lists of packs that have started on this machine.
	working [][]operations.Pin
}

// faults explains why packs failed to start. It returns nothing if no pack is responsible. Faults
// that are hidden behind others are left for the start that follows their removal.
func (d *diagnosis) faults(ctx context.Context, packs []operations.Pin, failure *startFailure) ([]operations.Fault, error) {
	if len(failure.suspects) == 0 {
		return d.bisect(ctx, packs, -1, failure)
	}
	var faults []operations.Fault
	var accepted []operations.Pin
	for _, pack := range packs {
		upToPack := append(slices.Clone(accepted), pack)
		if _, failed := failure.suspect(pack.Name); !failed {
			accepted = upToPack
			continue
		}
		if len(faults) == 0 && d.workingPrefix(packs) >= len(upToPack) {
			return d.bisect(ctx, packs, len(upToPack), failure)
		}
		again, err := d.retryWithout(ctx, upToPack, packs, failure)
		if err != nil {
			return nil, err
		}
		if again == nil && len(faults) == 0 {
			return d.bisect(ctx, packs, len(upToPack), failure)
		}
		if again == nil { // it may have been broken by a pack that is already blamed
			return faults, nil
		}
		fault, failed := again.suspect(pack.Name)
		if !failed {
			earlier, err := d.faults(ctx, upToPack, again)
			return append(faults, earlier...), err
		}
		faults = append(faults, fault)
	}
	return faults, nil
}

// retryWithout returns how subset, which ends with a suspect, starts without the rest of packs. It
// saves that start when there is no reason to think that the other packs matter.
func (d *diagnosis) retryWithout(ctx context.Context, subset, packs []operations.Pin, failure *startFailure) (*startFailure, error) {
	if len(subset) == len(packs) {
		return failure, nil
	}
	suspect := subset[len(subset)-1]
	loadedBefore := slices.ContainsFunc(d.working, func(list []operations.Pin) bool { return slices.Contains(list, suspect) })
	if !loadedBefore {
		if same, err := d.sameLibraries(ctx, subset, packs); err != nil || same {
			return failure, err
		}
	}
	return d.try(ctx, subset)
}

// bisect finds the first pack whose addition breaks the start. The first good packs are known to
// start together; -1 means that even ComfyUI without packs is untested.
func (d *diagnosis) bisect(ctx context.Context, packs []operations.Pin, good int, failure *startFailure) ([]operations.Fault, error) {
	good = max(good, d.workingPrefix(packs))
	bad := len(packs)
	for next := bad - 1; bad-good > 1; next = (good + bad + 1) / 2 { // the newest pack is the likeliest
		result, err := d.try(ctx, packs[:next])
		switch {
		case err != nil:
			return nil, err
		case result == nil:
			good = next
		default:
			bad, failure = next, result
		}
	}
	if bad == 0 {
		return nil, nil
	}
	culprit := packs[bad-1].Name
	if fault, failed := failure.suspect(culprit); failed {
		return []operations.Fault{fault}, nil
	}
	reason, lines := "ComfyUI starts without this node pack, but not with it:", failure.lines
	if len(failure.suspects) > 0 {
		victim := failure.suspects[0]
		reason, lines = "This node pack stops "+victim.Pack+" from loading, so they need separate environments:", victim.Lines
	}
	lines = lines[max(0, len(lines)-(operations.MaxFaultLines-1)):]
	return []operations.Fault{{Pack: culprit, Lines: append([]string{reason}, lines...)}}, nil
}

// workingPrefix is the length of the longest proper prefix of packs that has started, or -1.
func (d *diagnosis) workingPrefix(packs []operations.Pin) int {
	longest := -1
	for _, list := range d.working {
		if len(list) < len(packs) && slices.Equal(list, packs[:len(list)]) {
			longest = max(longest, len(list))
		}
	}
	return longest
}

// try starts packs, and returns nil if that works.
func (d *diagnosis) try(ctx context.Context, packs []operations.Pin) (*startFailure, error) {
	err := d.start(ctx, packs)
	if failure, ok := errors.AsType[*startFailure](err); ok {
		return failure, nil
	}
	if err == nil {
		d.working = append(d.working, packs)
	}
	return nil, err
}
