package install

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// reconsider changes a plan to the versions that pip would choose. uv silently passes over a version
// that has no wheel, and over those that require one, so each library that it skipped is tried from
// its source archives. Nothing is downloaded or built.
func (r *resolver) reconsider(ctx context.Context, q request, pins, missing, skipped []string) (_, _ []string, err error) {
	for _, pin := range missing {
		q.unbuilt = append(q.unbuilt, nameOf(pin))
	}
	settled := slices.Concat(q.unbuilt, q.unbuildable)
	for _, w := range q.wheels {
		settled = append(settled, w.name)
	}
	for ; len(skipped) > 0; skipped = skipped[1:] {
		name := skipped[0]
		if slices.Contains(settled, name) || openCVName.MatchString(name) { // mergeOpenCV needs the wheels of one release.
			continue
		}
		settled = append(settled, name)
		trial := q
		trial.unbuilt, trial.skipped = append(slices.Clone(q.unbuilt), name), new([]string)
		trialPins, err := r.resolve(ctx, trial)
		if unsatisfiable(err) {
			continue
		} else if err != nil {
			return nil, nil, err
		}
		fromSource := pinsOf(trialPins, trial.unbuilt)
		toBuild, err := r.withoutWheels(ctx, fromSource)
		if err != nil {
			return nil, nil, err
		}
		better, err := r.improves(ctx, name, pins, trialPins)
		if err != nil {
			return nil, nil, err
		}
		if better && len(toBuild) == len(fromSource) {
			q, pins, missing, skipped = trial, trialPins, toBuild, append(skipped, *trial.skipped...)
		}
	}
	return pins, missing, nil
}

// improves reports whether pip would prefer the pins that take a library from its source archives.
// Those hide its wheels, so they can also be worse.
func (r *resolver) improves(ctx context.Context, name string, before, after []string) (bool, error) {
	old, now := versionOf(before, name), versionOf(after, name)
	switch {
	case old == "": // If it is still unused, the version that requires it may require a second archive.
		return true, nil
	case now == "":
		return false, nil
	case countPrereleases(after) < countPrereleases(before):
		return true, nil
	}
	return r.available(ctx, request{needs: []string{name + "==" + now + ",>" + old}, unbuilt: []string{name}})
}

// prerelease matches a pin whose normalised version (PEP 440) is a pre-release.
var prerelease = regexp.MustCompile(`==[^+]*\d(a|b|rc|\.dev)\d`)

func countPrereleases(pins []string) (n int) {
	for _, pin := range pins {
		if prerelease.MatchString(pin) {
			n++
		}
	}
	return n
}

// resolverStep matches the lines of uv's log with which it looks for a version, and accepts one.
var resolverStep = regexp.MustCompile(`(?m)^DEBUG (?:Searching for a compatible version of ([a-z0-9][a-z0-9-]*)|Selecting: )`)

// uvSkipping runs uv's resolver, and returns the libraries for which a search selected nothing. uv
// reports those only in its log.
func (in *Installer) uvSkipping(ctx context.Context, dir string, args []string) (skipped []string, err error) {
	path, err := in.findUV(ctx)
	if err != nil {
		return nil, err
	}
	const logged = `RUST_LOG=uv_resolver::resolver=debug exec "$@" 2>resolver.log`
	if _, err := in.run(ctx, dir, append([]string{"/bin/sh", "-c", logged, "sh", path}, args...)...); err != nil {
		if _, plain := in.uv(ctx, dir, args...); plain != nil { // for its message, without the log
			return nil, plain
		}
		return nil, err
	}
	log, err := os.ReadFile(filepath.Join(dir, "resolver.log"))
	steps := resolverStep.FindAllStringSubmatch(string(log), -1)
	for i, step := range steps {
		selected := i+1 < len(steps) && steps[i+1][1] == ""
		if name := step[1]; name != "" && !selected && !slices.Contains(skipped, name) {
			skipped = append(skipped, name)
		}
	}
	return skipped, err
}
