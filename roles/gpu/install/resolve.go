package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
)

// resolver chooses the library versions of an environment. uv runs as the agent and has network
// access, so it is never allowed to build: even reading a source archive's metadata runs its code.
type resolver struct {
	in   *Installer
	base Base
	have []string // ComfyUI's libraries
	// failedBuilds saves repeating a build while looking for the pack that needs it.
	failedBuilds map[string]error
}

func (in *Installer) newResolver(base Base, have []string) *resolver {
	return &resolver{in: in, base: base, have: have, failedBuilds: map[string]error{}}
}

// request is the input of one resolution, in addition to ComfyUI's own requirements.
type request struct {
	needs, constraints []string
	preferred          []string // versions to keep if possible
	wheels             []wheel  // used for their libraries instead of the index
	// unbuilt libraries are taken from source archives, and assumed to require nothing.
	unbuilt []string
	// preferWheels builds only what can't be installed otherwise, even if pip would choose other versions.
	preferWheels bool
	unbuildable  []string // libraries that are built only if there is no other way
	// skipped, if set, receives the libraries of which uv passed over a version.
	skipped *[]string
}

// resolvePacks lists the libraries of ComfyUI and of packs that are checked out in dir. It builds
// the missing wheels of packs whose approval covers that.
func (r *resolver) resolvePacks(ctx context.Context, preferred []string, dir string, packs []operations.Pin) ([]string, error) {
	q := request{preferred: preferred}
	var wheelsOnly []string
	for _, p := range packs {
		needs := requirementsOf(dir, []operations.Pin{p})
		if !p.Build {
			wheelsOnly = append(wheelsOnly, needs...)
			continue
		}
		q.needs = append(q.needs, needs...)
		for _, source := range p.Sources.List() {
			git, ok := parseGitRequirement(source.Requirement)
			if !ok || source.Folder != "" {
				continue
			}
			w, err := r.buildFromGit(ctx, p.Sources, source, git)
			if err != nil {
				return nil, err
			}
			q.wheels, q.needs = append(q.wheels, w), append(q.needs, w.name+git.extras+git.marker)
		}
	}
	pins, built, err := r.buildAndResolve(ctx, q, wheelsOnly)
	if built && unsatisfiable(err) { // A built version may conflict with something, and an older wheel may not.
		q.preferWheels = true
		pins, _, err = r.buildAndResolve(ctx, q, wheelsOnly)
	}
	return pins, err
}

// buildAndResolve builds what a request needs, then adds requirements for which nothing may be built.
// It also reports whether the result depends on a wheel that it built.
func (r *resolver) buildAndResolve(ctx context.Context, q request, wheelsOnly []string) (_ []string, built bool, _ error) {
	q.wheels = slices.Clone(q.wheels)
	for {
		pins, missing, err := r.plan(ctx, q)
		if err != nil || len(missing)+len(wheelsOnly) == 0 {
			return pins, built, err
		}
		if len(missing) == 0 {
			q.needs = slices.Concat(q.needs, wheelsOnly)
			pins, err = r.resolve(ctx, q)
			return pins, built, err
		}
		for _, pin := range missing { // Their own requirements may need building in turn.
			w, err := r.buildFromIndex(ctx, pin)
			if name := nameOf(pin); unsatisfiable(err) && !q.preferWheels && !slices.Contains(q.unbuildable, name) {
				if r.in.Logger != nil {
					r.in.Logger.Warn("could not build a library; looking for versions that have wheels", "library", pin, "err", err)
				}
				q.unbuildable = append(q.unbuildable, name)
				break
			}
			if err != nil {
				return nil, built, err
			}
			q.wheels, built = append(q.wheels, w), true
		}
	}
}

// wheelMissing is how uv names a library that it could only get by building.
var wheelMissing = regexp.MustCompile("Wheels are required for `([a-z0-9][a-z0-9-]*)`")

// plan resolves without running any code, and also returns the pins that have to be built. Their
// own requirements are unknown until then.
func (r *resolver) plan(ctx context.Context, q request) (pins, missing []string, err error) {
	var skipped []string
	if !q.preferWheels {
		q.skipped = &skipped
	}
	if pins, missing, err = r.planFewestBuilds(ctx, q); err != nil {
		return nil, nil, err
	}
	return r.reconsider(ctx, q, pins, missing, skipped)
}

// planFewestBuilds is plan, except that versions with wheels are preferred to newer ones without.
func (r *resolver) planFewestBuilds(ctx context.Context, q request) (pins, missing []string, err error) {
	pins, err = r.resolve(ctx, q)
	withoutBuilding := err
	for unsatisfiable(err) {
		before := len(q.unbuilt)
		for _, m := range wheelMissing.FindAllStringSubmatch(err.Error(), -1) {
			if !slices.Contains(q.unbuilt, m[1]) && !slices.ContainsFunc(q.wheels, func(w wheel) bool { return w.name == m[1] }) {
				q.unbuilt = append(q.unbuilt, m[1])
			}
		}
		if len(q.unbuilt) == before {
			break
		}
		pins, err = r.resolve(ctx, q)
	}
	if err != nil {
		return nil, nil, err
	}
	// uv also names libraries of which only some other version lacks a wheel.
	if missing, err = r.withoutWheels(ctx, pinsOf(pins, q.unbuilt)); err != nil {
		return nil, nil, err
	}
	if len(missing) == 0 && withoutBuilding != nil {
		return nil, nil, withoutBuilding
	}
	return pins, missing, nil
}

// withoutWheels returns the pins for which the index has no wheel.
func (r *resolver) withoutWheels(ctx context.Context, pins []string) (missing []string, err error) {
	for _, pin := range pins {
		if found, err := r.available(ctx, request{needs: []string{pin}}); err != nil {
			return nil, err
		} else if !found {
			missing = append(missing, pin)
		}
	}
	return missing, nil
}

// available reports whether the index can satisfy a request, ignoring what the libraries require in turn.
func (r *resolver) available(ctx context.Context, q request) (bool, error) {
	_, err := r.runCompile(ctx, q, "lock.txt", "--no-deps")
	if unsatisfiable(err) {
		return false, nil
	}
	return err == nil, err
}

// resolve lists the libraries of a request, changing as few preferred versions as it can.
func (r *resolver) resolve(ctx context.Context, q request) ([]string, error) {
	if len(q.needs) == 0 {
		return nil, nil
	}
	q.needs, q.constraints = renameOpenCV(q.needs), openCV4()
	pins, err := r.compile(ctx, q)
	if unsatisfiable(err) { // a pack may require OpenCV 5
		q.constraints = nil
		pins, err = r.compile(ctx, q)
	}
	return pins, err
}

// linked matches a library that uv takes from a link instead of the index.
var linked = regexp.MustCompile(`(?m)^([a-z0-9][a-z0-9-]*) @ .*`)

// compile returns name==version for every library that is required, or a link to its built wheel.
func (r *resolver) compile(ctx context.Context, q request) ([]string, error) {
	out, err := r.runCompile(ctx, q, "lock.txt", filepath.Join(r.base.Dir, "requirements.txt"))
	if err != nil {
		return nil, err
	}
	pins := pinned.FindAllString(out, -1)
	if len(q.needs) > 0 {
		pins = mergeOpenCV(pins)
	}
	for _, m := range linked.FindAllStringSubmatch(out, -1) {
		if i := slices.IndexFunc(q.wheels, func(w wheel) bool { return w.name == m[1] }); i >= 0 {
			pins = append(pins, q.wheels[i].requirement())
		} else if len(q.wheels) > 0 && versionOf(r.have, m[1]) == "" {
			return nil, badRequirements("A library requires " + m[0] + ", which the approval doesn't show.")
		}
	}
	return pins, nil
}

// runCompile runs uv's resolver, and returns the file that it wrote. The file's name sets the format.
func (r *resolver) runCompile(ctx context.Context, q request, output string, args ...string) (string, error) {
	dir := filepath.Join(r.in.Dir, "resolving")
	defer func() { _ = os.RemoveAll(dir) }() // The next resolution empties it anyway.
	args = append([]string{
		"pip", "compile", "--python", r.base.Python, "--only-binary=:all:", "--no-header", "--no-annotate", "--config-file=uv.toml",
		"--excludes=fixed.txt", "--constraints=constraints.txt", "--output-file=" + output, "packs.txt",
	}, args...)
	var settings []string
	for _, name := range q.unbuilt { // Given its metadata, uv neither downloads nor builds an archive.
		settings = append(settings, fmt.Sprintf("[[dependency-metadata]]\nname = %q", name))
		args = append(args, "--no-binary="+name)
	}
	constraints := slices.Clone(q.constraints)
	for _, w := range q.wheels {
		constraints = append(constraints, w.requirement())
	}
	err := empty(dir)
	for name, lines := range map[string][]string{
		"packs.txt": q.needs, "lock.txt": q.preferred, "constraints.txt": constraints, "uv.toml": settings,
		"fixed.txt": append(fixedLibraries(r.have), browserPackages(r.base.Dir)...),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "\n")), 0o600))
	}
	if err != nil {
		return "", err
	}
	if q.skipped == nil {
		_, err = r.in.uv(ctx, dir, args...)
	} else {
		*q.skipped, err = r.in.uvSkipping(ctx, dir, args)
	}
	if err != nil {
		return "", blameRequirements(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, output))
	return string(text), err
}

// hopeless is how uv says that the requirements are at fault, not the network.
var hopeless = regexp.MustCompile(`No solution found|unsatisfiable|parse requirement|conflicting URLs|Building source distributions.* is disabled`)

// blameRequirements marks an error of uv that trying again would repeat.
func blameRequirements(err error) error {
	if err != nil && hopeless.MatchString(err.Error()) {
		return badRequirements(err.Error())
	}
	return err
}

func badRequirements(text string) error {
	return &Failure{Lines: Last(text), Blames: "its requirements"}
}

// unsatisfiable reports whether an error means that the requirements are at fault.
func unsatisfiable(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Blames != ""
}

func without(pins, installed []string) []string {
	return slices.DeleteFunc(pins, func(pin string) bool { return slices.Contains(installed, pin) })
}

// versionOf returns a library's version in a list of pins, or "".
func versionOf(pins []string, name string) string {
	for _, pin := range pins {
		if version, ok := strings.CutPrefix(pin, name+"=="); ok {
			return version
		}
	}
	return ""
}

func nameOf(pin string) string {
	name, _, _ := strings.Cut(pin, "==")
	return name
}

// pinsOf returns the pins of some libraries.
func pinsOf(pins, names []string) []string {
	return slices.DeleteFunc(slices.Clone(pins), func(pin string) bool { return !slices.Contains(names, nameOf(pin)) })
}

// planPreview is plan for a machine that may be unable to build.
func (r *resolver) planPreview(ctx context.Context, q request) (pins, missing []string, err error) {
	if pins, missing, err = r.plan(ctx, q); err != nil || len(missing) == 0 {
		return pins, nil, err
	}
	c, refusal := r.in.confine(ctx, r.base) // only to see whether this machine can
	if refusal == nil {
		c.close()
		return pins, missing, nil
	}
	if !errors.As(refusal, new(*confinementError)) {
		return nil, nil, refusal
	}
	if pins, missing, err = r.planFewestBuilds(ctx, q); err != nil || len(missing) == 0 {
		return pins, nil, err
	}
	return nil, nil, badRequirements(fmt.Sprintf("%s must be built from source.\n%v", listPins(missing), refusal))
}

func listPins(pins []string) string { return strings.ReplaceAll(strings.Join(pins, ", "), "==", " ") }

// Preview says what some requirements would do to ComfyUI's libraries: "changes numpy 2.3.1 to 1.26.4" first,
// then "adds piexif 1.1.3", then what would be built. It builds and runs nothing.
func (in *Installer) Preview(ctx context.Context, base Base, needs []string) ([]string, error) {
	return in.locked(func() (changed []string, err error) {
		have, err := in.libraries(ctx, base.Python)
		if err != nil {
			return nil, err
		}
		r := in.newResolver(base, have)
		more, missing, err := r.planPreview(ctx, request{preferred: have, needs: needs})
		if err != nil {
			return nil, err
		}
		if more = without(more, have); len(more) > 0 {
			// An installation may already differ from ComfyUI's requirements. That is not the pack's doing.
			baseline, err := r.compile(ctx, request{preferred: have})
			if err != nil {
				return nil, err
			}
			more = without(more, baseline)
		}
		var added []string
		if lacksTorchaudio(have) {
			added = append(added, "torchaudio")
		}
		for _, line := range more {
			name, version, _ := strings.Cut(line, "==")
			if old := versionOf(have, name); old != "" && !openCVName.MatchString(name) { // ComfyUI itself does not use OpenCV
				changed = append(changed, fmt.Sprintf("changes %s %s to %s", name, old, version))
			} else {
				added = append(added, name+" "+version)
			}
		}
		for some := range slices.Chunk(added, 6) {
			changed = append(changed, "adds "+strings.Join(some, ", "))
		}
		if len(missing) == 0 {
			return changed, nil
		}
		// The list is cut to its first lines, and this one matters more than the last additions.
		changed = changed[:min(len(changed), operations.MaxLines-1)]
		return append(changed, "builds "+listPins(missing)+" from source after approval, which may add or change further libraries"), nil
	})
}
