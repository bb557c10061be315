package install

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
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

// Environment installs packs, and returns the folder. Its venv has what they need otherwise than ComfyUI
// has it, and finds the rest in ComfyUI's own, which stays as it is: that saves 6 GB each.
func (in *Installer) Environment(ctx context.Context, base Base, packs []operations.Pin, tell Tell) (string, error) {
	have, err := in.locked(func() ([]string, error) { return in.libraries(ctx, base.Python) })
	if err != nil {
		return "", err
	}
	dir := filepath.Join(in.Dir, fmt.Sprintf("environment-%.6x", sha256.Sum256(fmt.Append(nil, base, have, packs))))
	return dir, in.make(ctx, dir, tell, func() ([]string, error) {
		tell(operations.Download)
		var needs []string
		for _, p := range packs {
			at := filepath.Join(PacksOf(dir), p.Name)
			if err := in.checkOut(ctx, at, p.Link, p.Commit); err != nil {
				return nil, err
			}
			text, _ := os.ReadFile(filepath.Join(at, "requirements.txt")) // many have none
			its, _ := operations.Requirements(string(text))
			needs = append(needs, its...)
		}
		tell(operations.Libraries)
		more, err := in.resolve(ctx, base, have, needs)
		if f, ok := errors.AsType[*Failure](err); ok && f.Blames != "" {
			f.Blames = packs[len(packs)-1].Name
		}
		if err != nil {
			return nil, err
		}
		return more, in.overlay(ctx, dir, base, more)
	})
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
func (in *Installer) overlay(ctx context.Context, dir string, base Base, libraries []string) error {
	_, err := in.uv(ctx, dir, "venv", "--no-project", "--python", base.Python, ".venv")
	if err == nil && len(libraries) > 0 {
		_, err = in.uv(ctx, dir, append([]string{"pip", "install", "--python", PythonOf(dir), "--no-deps", "--only-binary=:all:", "--no-compile-bytecode"}, libraries...)...)
	}
	if err == nil {
		_, err = in.run(ctx, dir, base.Python, "-I", "-c", linkBase)
	}
	return err
}

// resolve lists what must be installed over ComfyUI's libraries, changing as few as it can. PyTorch stays
// the one that fits the driver. Only wheels count: building a package would run its code.
func (in *Installer) resolve(ctx context.Context, base Base, have, needs []string) ([]string, error) {
	if len(needs) == 0 {
		return nil, nil
	}
	dir := filepath.Join(in.Dir, "resolving")
	defer os.RemoveAll(dir)
	err := empty(dir)
	for name, lines := range map[string][]string{"packs.txt": needs, "lock.txt": have, "fixed.txt": {"torch", "torchvision", "torchaudio", "triton"}} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "\n")), 0o600))
	}
	if err != nil {
		return nil, err
	}
	out, err := in.uv(ctx, dir, "pip", "compile", "--python", base.Python, "--only-binary=:all:", "--no-header", "--no-annotate",
		"--excludes=fixed.txt", "--output-file=lock.txt", filepath.Join(base.Dir, "requirements.txt"), "packs.txt")
	if f, ok := errors.AsType[*Failure](err); ok && hopeless.MatchString(f.Error()) {
		f.Blames = "its requirements"
	}
	return slices.DeleteFunc(pinned.FindAllString(out, -1), func(l string) bool { return slices.Contains(have, l) }), err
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
		var added []string
		for _, line := range more {
			name, version, _ := strings.Cut(line, "==")
			if i := slices.IndexFunc(have, func(l string) bool { return strings.HasPrefix(l, name+"==") }); i >= 0 {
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
