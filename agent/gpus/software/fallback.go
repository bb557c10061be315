package software

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// maxCandidates is how many series are tried before the tested release. Each costs GPU time.
const maxCandidates = 3

// sameSeries reports whether two releases differ only in their patch number, and so probably share their faults.
func sameSeries(a, b string) bool {
	return strings.TrimRight(a, "0123456789") == strings.TrimRight(b, "0123456789")
}

// attempt is the outcome of installing and checking one release.
type attempt struct {
	version   string // "" if the releases could not be listed
	installed install.Installed
	failedAt  operations.FallbackStep // "" if it passed
	lines     []string                // of the failure; at least one
	err       error
}

func failedAttempt(version string, step operations.FallbackStep, err error) attempt {
	return attempt{version: version, failedAt: step, err: err, lines: install.Last(cmp.Or(strings.TrimSpace(err.Error()), "no output"))}
}

// releaseSearch looks for the newest release that works.
type releaseSearch struct {
	keeper   *Keeper
	tell     install.Tell
	versions []string           // the newest release of each series, newest first
	checked  map[string]attempt // A check's result is final, unlike a failed download.
}

// choose installs the newest release that passes the check, and otherwise the tested one.
func (k *Keeper) choose(ctx context.Context, tell install.Tell) (install.Installed, operations.Fallback, error) {
	search := &releaseSearch{keeper: k, tell: tell, checked: map[string]attempt{}}
	chosen, failures := search.run(ctx)
	if len(failures) == 0 || search.stopped(ctx) {
		return chosen, operations.Fallback{}, ctx.Err()
	}
	if chosen.Dir == "" {
		var err error
		if chosen, err = k.releases.Release(ctx, operations.Pinned{Version: install.Tested}, tell); err != nil {
			if first := failures[0]; first.version != "" && first.version != install.Tested {
				err = fmt.Errorf("%w\nComfyUI %s was tried first: %s", err, first.version, first.lines[len(first.lines)-1])
			}
			return chosen, operations.Fallback{}, err // The machine or its network is at fault. The next attempt begins with the newest again.
		}
	}
	// Downloads work now, so those that failed get a second chance.
	better, failures := search.run(ctx)
	if better.Dir != "" {
		chosen = better
	}
	if len(failures) == 0 || search.stopped(ctx) {
		return chosen, operations.Fallback{}, ctx.Err()
	}
	fallback := explain(failures)
	k.log.Warn("could not use the newest ComfyUI release; falling back to an earlier one", "newest", fallback.Version, "step", fallback.Step, "version", chosen.Version, "output", fallback.Lines)
	return chosen, fallback, nil
}

// stopped reports whether the agent is stopping, or another machine has chosen the version.
func (s *releaseSearch) stopped(ctx context.Context) bool {
	return ctx.Err() != nil || s.keeper.currentTarget().Version != ""
}

// run returns the first candidate that works, if any, and the failures before it.
func (s *releaseSearch) run(ctx context.Context) (_ install.Installed, failures []attempt) {
	k := s.keeper
	if s.versions == nil {
		s.tell(operations.Download)
		var err error
		if s.versions, err = k.releases.Releases(ctx); err != nil {
			return install.Installed{}, []attempt{failedAttempt("", operations.ListStep, err)}
		}
		s.versions = slices.CompactFunc(s.versions, sameSeries)
	}
	for i, version := range s.versions {
		if i == maxCandidates || i > 0 && operations.CompareVersions(version, install.Tested) <= 0 || s.stopped(ctx) {
			break
		}
		k.locked(func() { k.report.Candidate = version })
		a := s.try(ctx, version)
		if a.failedAt == "" {
			return a.installed, failures
		}
		failures = append(failures, a)
		if errors.Is(a.err, install.ErrReloadsModels) {
			break // Unlike a broken release, a change to ComfyUI's cache is probably in its neighbours too.
		}
	}
	k.locked(func() { k.report.Candidate = "" })
	return install.Installed{}, failures
}

func (s *releaseSearch) try(ctx context.Context, version string) attempt {
	if a, ok := s.checked[version]; ok {
		return a
	}
	k := s.keeper
	installed, err := k.releases.Release(ctx, operations.Pinned{Version: version}, s.tell)
	if err != nil {
		return failedAttempt(version, operations.InstallStep, err)
	}
	a := attempt{version: version, installed: installed}
	if version != install.Tested && k.Check != nil && !s.stopped(ctx) {
		s.tell(operations.Starting)
		if err := k.Check(ctx, baseOf(installed)); err != nil {
			a = failedAttempt(version, operations.CheckStep, err)
		}
	}
	s.checked[version] = a
	return a
}

// explain shares the available lines between the failures. The newest release's cause comes last.
func explain(failures []attempt) operations.Fallback {
	out := operations.Fallback{Step: failures[0].failedAt, Version: failures[0].version}
	room := operations.MaxLines/len(failures) - 1
	for _, a := range slices.Backward(failures) {
		switch a.failedAt {
		case operations.InstallStep:
			out.Lines = append(out.Lines, "ComfyUI "+a.version+" could not be installed:")
		case operations.CheckStep:
			out.Lines = append(out.Lines, "ComfyUI "+a.version+" failed its self-check:")
		}
		out.Lines = append(out.Lines, a.lines[max(0, len(a.lines)-room):]...)
	}
	return out
}
