package install

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
)

// Base is the ComfyUI over which environments lie.
type Base struct{ Dir, Python string }

// PacksOf is the folder of an environment's packs.
func PacksOf(dir string) string { return filepath.Join(dir, "custom_nodes") }

// recipe is increased when environments are built differently, so that existing ones are rebuilt.
const recipe = 2

// Environment installs packs, and returns the folder. Its venv has what they need otherwise than ComfyUI
// has it, and finds the rest in ComfyUI's own, which stays as it is: that saves 6 GB each.
// If packs cannot be installed, the error is a *Failure that blames each of them.
func (in *Installer) Environment(ctx context.Context, base Base, packs []operations.Pin, tell Tell) (string, error) {
	have, err := in.locked(func() ([]string, error) { return in.libraries(ctx, base.Python) })
	if err != nil {
		return "", err
	}
	dir := in.environmentDir(base, have, packs)
	return dir, in.make(ctx, dir, tell, func() ([]string, error) {
		tell(operations.Download)
		fetched, missing, err := in.fetchPacks(ctx, dir, packs)
		if err != nil {
			return nil, err
		}
		if len(missing) == 0 {
			tell(operations.Libraries)
		}
		more, err := in.resolve(ctx, base, in.preferredVersions(base, have, packs), requirementsOf(dir, fetched))
		var conflicts []operations.Fault
		if unsatisfiable(err) {
			conflicts, err = in.findConflicts(ctx, base, have, dir, fetched)
			if err == nil && len(conflicts) == 0 {
				err = errors.New("the package index returned inconsistent results")
			}
		}
		if faults := slices.Concat(missing, conflicts); len(faults) > 0 {
			return nil, Blame(faults)
		}
		if err != nil {
			return nil, err
		}
		more = without(more, have)
		return more, in.overlay(ctx, dir, base, packs, more)
	})
}

func (in *Installer) environmentDir(base Base, have []string, packs []operations.Pin) string {
	return filepath.Join(in.Dir, fmt.Sprintf("environment-%.6x", sha256.Sum256(fmt.Append(nil, recipe, base, have, packs))))
}

// commitGone is how git says that a repository or a commit does not exist, as opposed to a network
// error. Hosts ask for a username when a repository was deleted or made private.
var commitGone = regexp.MustCompile(`not our ref|couldn't find remote ref|unadvertised object|does not appear to be a git repository|repository '.*' not found|could not read Username`)

// fetchPacks checks out packs, and returns separately those whose commit no longer exists.
func (in *Installer) fetchPacks(ctx context.Context, dir string, packs []operations.Pin) (fetched []operations.Pin, missing []operations.Fault, err error) {
	if err := errors.Join(os.MkdirAll(PacksOf(dir), 0o755), os.Chmod(PacksOf(dir), 0o755)); err != nil {
		return nil, nil, err
	}
	for _, p := range packs {
		switch err := in.checkOut(ctx, filepath.Join(PacksOf(dir), p.Name), p.Link, p.Commit); {
		case err == nil:
			fetched = append(fetched, p)
		case commitGone.MatchString(err.Error()):
			missing = append(missing, newFault(p, "The approved commit is no longer available:", err))
		default:
			return nil, nil, err
		}
	}
	return fetched, missing, nil
}

func newFault(p operations.Pin, reason string, err error) operations.Fault {
	lines := Last(err.Error())
	return operations.Fault{Pack: p.Name, Lines: append([]string{reason}, lines[max(0, len(lines)-(operations.MaxFaultLines-1)):]...)}
}

// requirementsOf returns the requirements of packs that are checked out in an environment's folder.
func requirementsOf(dir string, packs []operations.Pin) (needs []string) {
	for _, p := range packs {
		needs = append(needs, ReadRequirements(func(name string) string {
			text, err := os.ReadFile(filepath.Join(PacksOf(dir), p.Name, name))
			if err != nil {
				return ""
			}
			return string(text)
		}).Lines...)
	}
	return needs
}

// findConflicts adds packs in order, and blames each one whose requirements cannot be satisfied
// together with those before it. Nothing is installed.
func (in *Installer) findConflicts(ctx context.Context, base Base, have []string, dir string, packs []operations.Pin) (faults []operations.Fault, err error) {
	if _, err := in.compile(ctx, base, have, nil, nil); err != nil {
		return nil, errors.New(err.Error()) // ComfyUI's own requirements fail, so no pack is to blame
	}
	var accepted []string
	for _, p := range packs {
		needs := slices.Concat(accepted, requirementsOf(dir, []operations.Pin{p}))
		if len(needs) == len(accepted) {
			continue
		}
		switch _, err := in.resolve(ctx, base, have, needs); {
		case err == nil:
			accepted = needs
		case unsatisfiable(err):
			faults = append(faults, newFault(p, "Its requirements can't be installed in this environment:", err))
		default:
			return nil, err
		}
	}
	return faults, nil
}

// SameLibraries reports whether two lists of packs, which are both part of the environment in dir,
// would be installed with the same libraries.
func (in *Installer) SameLibraries(ctx context.Context, base Base, dir string, a, b []operations.Pin) (bool, error) {
	needsA, needsB := requirementsOf(dir, a), requirementsOf(dir, b)
	if slices.Equal(needsA, needsB) {
		return true, nil
	}
	same := false
	_, err := in.locked(func() ([]string, error) {
		have, err := in.libraries(ctx, base.Python)
		if err != nil {
			return nil, err
		}
		forA, errA := in.resolve(ctx, base, have, needsA)
		forB, errB := in.resolve(ctx, base, have, needsB)
		same = slices.Equal(without(forA, have), without(forB, have))
		return nil, errors.Join(errA, errB)
	})
	return same, err
}

func (in *Installer) locked(do func() ([]string, error)) ([]string, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if err := os.MkdirAll(in.Dir, 0o755); err != nil {
		return nil, err
	}
	return do()
}

// linkBase is run by ComfyUI's own Python. It makes the new venv look into that one's folders after its own.
const linkBase = `import glob, site
with open(glob.glob(".venv/lib/python*/site-packages")[0] + "/zz_comfyui.pth", "w") as f:
    for path in site.getsitepackages():
        print("import site; site.addsitedir(%r)" % path, file=f)`

// overlay makes the venv. Its Python must not run here once libraries are in it, not even to compile them:
// their .pth files are code.
func (in *Installer) overlay(ctx context.Context, dir string, base Base, packs []operations.Pin, libraries []string) error {
	_, err := in.uv(ctx, dir, "venv", "--no-project", "--python", base.Python, ".venv")
	if err == nil && len(libraries) > 0 {
		_, err = in.uv(ctx, dir, append([]string{"pip", "install", "--python", PythonOf(dir), "--no-deps", "--only-binary=:all:", "--no-compile-bytecode"}, libraries...)...)
	}
	if err == nil {
		_, err = in.run(ctx, dir, base.Python, "-I", "-c", linkBase)
	}
	if err != nil {
		return err
	}
	sites, err := fs.Glob(os.DirFS(dir), ".venv/lib/python*/site-packages")
	if err != nil || len(sites) == 0 {
		return fmt.Errorf("%s has no site-packages folder", dir)
	}
	usesEXR, err := mentionsEXR(PacksOf(dir))
	if err != nil {
		return err
	}
	return writeStartup(filepath.Join(dir, sites[0]), packs, usesEXR)
}

// resolve lists the libraries of ComfyUI and needs, changing as few preferred versions as it can. PyTorch stays
// the one that fits the driver. Only wheels count: building a package would run its code.
func (in *Installer) resolve(ctx context.Context, base Base, preferred, needs []string) ([]string, error) {
	if len(needs) == 0 {
		return nil, nil
	}
	needs = renameOpenCV(needs)
	pins, err := in.compile(ctx, base, preferred, needs, openCV4())
	if unsatisfiable(err) { // a pack may require OpenCV 5
		pins, err = in.compile(ctx, base, preferred, needs, nil)
	}
	return mergeOpenCV(pins), err
}

func without(pins, installed []string) []string {
	return slices.DeleteFunc(pins, func(pin string) bool { return slices.Contains(installed, pin) })
}

// compile returns a version of every library that ComfyUI and needs require, preferring those in have.
func (in *Installer) compile(ctx context.Context, base Base, have, needs, constraints []string) ([]string, error) {
	dir := filepath.Join(in.Dir, "resolving")
	defer os.RemoveAll(dir)
	err := empty(dir)
	for name, lines := range map[string][]string{"packs.txt": needs, "lock.txt": have, "constraints.txt": constraints, "fixed.txt": {"torch", "torchvision", "torchaudio", "triton"}} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "\n")), 0o600))
	}
	if err != nil {
		return nil, err
	}
	out, err := in.uv(ctx, dir, "pip", "compile", "--python", base.Python, "--only-binary=:all:", "--no-header", "--no-annotate",
		"--excludes=fixed.txt", "--constraints=constraints.txt", "--output-file=lock.txt", filepath.Join(base.Dir, "requirements.txt"), "packs.txt")
	if f, ok := errors.AsType[*Failure](err); ok && hopeless.MatchString(f.Error()) {
		f.Blames = "its requirements"
	}
	return pinned.FindAllString(out, -1), err
}

// unsatisfiable reports whether an error of compile means that the requirements are at fault.
func unsatisfiable(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Blames != ""
}

// hopeless is how uv says that the requirements are at fault, not the network.
var hopeless = regexp.MustCompile(`No solution found|unsatisfiable|parse requirement`)

// Preview says what some requirements would do to ComfyUI's libraries: "changes numpy 2.3.1 to 1.26.4" first,
// then "adds piexif 1.1.3".
func (in *Installer) Preview(ctx context.Context, base Base, needs []string) ([]string, error) {
	return in.locked(func() (changed []string, err error) {
		have, err := in.libraries(ctx, base.Python)
		if err != nil {
			return nil, err
		}
		more, err := in.resolve(ctx, base, have, needs)
		more = without(more, have)
		if err != nil || len(more) == 0 {
			return nil, err
		}
		// An installation may already differ from ComfyUI's requirements. That is not the pack's doing.
		baseline, err := in.compile(ctx, base, have, nil, nil)
		if err != nil {
			return nil, err
		}
		var added []string
		for _, line := range without(more, baseline) {
			name, version, _ := strings.Cut(line, "==")
			if i := slices.IndexFunc(have, func(l string) bool { return strings.HasPrefix(l, name+"==") }); i >= 0 && !openCVName.MatchString(name) { // ComfyUI itself does not use OpenCV
				changed = append(changed, fmt.Sprintf("changes %s to %s", strings.Replace(have[i], "==", " ", 1), version))
			} else {
				added = append(added, name+" "+version)
			}
		}
		for some := range slices.Chunk(added, 6) {
			changed = append(changed, "adds "+strings.Join(some, ", "))
		}
		return changed, err
	})
}
