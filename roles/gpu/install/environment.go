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

	"github.com/ahelme/comfyume/cluster/operations"
)

// Base is the ComfyUI over which environments lie.
type Base struct{ Dir, Python string }

// PacksOf is the folder of an environment's packs.
func PacksOf(dir string) string { return filepath.Join(dir, "custom_nodes") }

// recipe is increased when environments are built differently, so that existing ones are rebuilt.
const recipe = 4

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
		r := in.newResolver(base, have)
		more, err := r.resolvePacks(ctx, in.preferredVersions(base, have, packs), dir, fetched)
		var conflicts []operations.Fault
		if unsatisfiable(err) {
			conflicts, err = r.findConflicts(ctx, dir, fetched)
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
		if err := in.overlay(ctx, dir, base, have, more); err != nil {
			return nil, err
		}
		if err := in.runInstallScripts(ctx, base, dir, packs); err != nil {
			return nil, err
		}
		return more, addStartup(dir, packs)
	})
}

func (in *Installer) environmentDir(base Base, have []string, packs []operations.Pin) string {
	return filepath.Join(in.Dir, fmt.Sprintf("environment-%.6x", sha256.Sum256(fmt.Append(nil, recipe, base, have, packs))))
}

// commitGone is how git says that a repository or a commit does not exist, as opposed to a network
// error. Hosts ask for a username when a repository was deleted or made private.
var commitGone = regexp.MustCompile(`not our ref|couldn't find remote ref|unadvertised object|does not appear to be a git repository|repository '.*' not found|could not read Username`)

// CommitGone reports whether an error of git means that trying again will not help.
func CommitGone(err error) bool { return commitGone.MatchString(err.Error()) }

// fetchPacks checks out packs, and returns separately those whose commit no longer exists.
func (in *Installer) fetchPacks(ctx context.Context, dir string, packs []operations.Pin) (fetched []operations.Pin, missing []operations.Fault, err error) {
	if err := errors.Join(os.MkdirAll(PacksOf(dir), 0o755), os.Chmod(PacksOf(dir), 0o755)); err != nil {
		return nil, nil, err
	}
	for _, p := range packs {
		folder := filepath.Join(PacksOf(dir), p.Name)
		err := in.checkOut(ctx, folder, p.Link, p.Commit)
		if err == nil {
			err = in.checkOutSubmodules(ctx, folder, p.Sources, "")
		}
		switch {
		case err == nil:
			fetched = append(fetched, p)
		case CommitGone(err):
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
func (r *resolver) findConflicts(ctx context.Context, dir string, packs []operations.Pin) (faults []operations.Fault, err error) {
	if _, err := r.compile(ctx, request{preferred: r.have}); err != nil {
		return nil, errors.New(err.Error()) // ComfyUI's own requirements fail, so no pack is to blame
	}
	var accepted []operations.Pin
	for _, p := range packs {
		if len(requirementsOf(dir, []operations.Pin{p})) == 0 && p.Sources == "" {
			continue
		}
		with := append(slices.Clone(accepted), p)
		switch _, err := r.resolvePacks(ctx, r.have, dir, with); {
		case err == nil:
			accepted = with
		case !unsatisfiable(err):
			return nil, err
		case !p.Build && wheelMissing.MatchString(err.Error()):
			faults = append(faults, newFault(p, "Its approval doesn't cover building libraries. Once all servers are upgraded, add and approve it again.", err))
		default:
			faults = append(faults, newFault(p, "Its requirements can't be installed in this environment:", err))
		}
	}
	return faults, nil
}

// SameLibraries reports whether two lists of packs, which are both part of the environment in dir,
// would be installed with the same libraries.
func (in *Installer) SameLibraries(ctx context.Context, base Base, dir string, a, b []operations.Pin) (bool, error) {
	hasSources := func(p operations.Pin) bool { return p.Sources != "" }
	if slices.Equal(requirementsOf(dir, a), requirementsOf(dir, b)) && !slices.ContainsFunc(slices.Concat(a, b), hasSources) {
		return true, nil
	}
	same := false
	_, err := in.locked(func() ([]string, error) {
		have, err := in.libraries(ctx, base.Python)
		if err != nil {
			return nil, err
		}
		r := in.newResolver(base, have)
		forA, errA := r.resolvePacks(ctx, have, dir, a)
		forB, errB := r.resolvePacks(ctx, have, dir, b)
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

// overlay makes the venv. Its Python must not run unconfined once libraries are in it, not even to compile
// them: their .pth files are code.
func (in *Installer) overlay(ctx context.Context, dir string, base Base, have, libraries []string) error {
	_, err := in.uv(ctx, dir, "venv", "--no-project", "--python", base.Python, ".venv")
	if err == nil && len(libraries) > 0 {
		_, err = in.uv(ctx, dir, append([]string{"pip", "install", "--python", PythonOf(dir), "--no-deps", "--only-binary=:all:", "--no-compile-bytecode"}, libraries...)...)
	}
	if err == nil {
		err = in.addTorchaudio(ctx, dir, have)
	}
	if err == nil {
		_, err = in.run(ctx, dir, base.Python, "-I", "-c", linkBase)
	}
	return err
}

func addStartup(dir string, packs []operations.Pin) error {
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
