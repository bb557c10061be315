package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// Installed is a finished ComfyUI folder.
type Installed struct {
	operations.Installation
	Dir string `json:"-"`
	// BuiltFor identifies the pin that the folder was built for, whether or not all of it could be met.
	BuiltFor string
}

// recordFile holds a folder's Installed. It is archived with the folder; earlier releases wrote none.
const recordFile = "comfyume-release.json"

// PinID identifies the parts of a pin that apply to this installation's platform.
func (i Installed) PinID(pin operations.Pinned) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, pin.Version, pin.Commit, pin.Libraries(i.Lock.Platform))))
}

// Satisfies reports whether installing again would bring this machine no closer to a pin.
func (i Installed) Satisfies(pin operations.Pinned) bool {
	return pin.Matches(i.Installation) || i.BuiltFor == i.PinID(pin)
}

// Release installs a version with its pinned commit and libraries, unless it is there. A folder that
// has others may be in use, so it is left alone and a second one is made. An error may be a *Failure.
func (in *Installer) Release(ctx context.Context, pin operations.Pinned, tell Tell) (Installed, error) {
	var err error
	if pin.Version, err = operations.ParseVersion(pin.Version); err != nil {
		return Installed{}, err
	}
	first, err := in.releaseIn(ctx, in.Folder(pin.Version), pin, tell)
	if err != nil || first.Satisfies(pin) {
		return first, err
	}
	second, err := in.releaseIn(ctx, first.Dir+"-"+first.PinID(pin), pin, tell)
	second.BuiltFor = second.PinID(pin) // its platform can differ from the first folder's
	return second, err
}

func (in *Installer) releaseIn(ctx context.Context, dir string, pin operations.Pinned, tell Tell) (Installed, error) {
	if err := in.make(ctx, dir, tell, func() ([]string, error) { return in.buildRelease(ctx, dir, pin, tell) }); err != nil {
		return Installed{Dir: dir}, err
	}
	out := Installed{Dir: dir}
	if raw, err := os.ReadFile(filepath.Join(dir, recordFile)); err == nil && json.Unmarshal(raw, &out) == nil {
		return out, nil
	}
	out.Installation = operations.Installation{Version: pin.Version}
	if libraries, err := in.locked(func() ([]string, error) { return in.libraries(ctx, PythonOf(dir)) }); err == nil { // it can run without the list
		out.Lock = in.lockOf(dir, libraries)
	}
	return out, ctx.Err()
}

func (in *Installer) buildRelease(ctx context.Context, dir string, pin operations.Pinned, tell Tell) ([]string, error) {
	tell(operations.Download)
	commit, err := in.checkOutRelease(ctx, dir, pin)
	if err != nil {
		return nil, err
	}
	tell(operations.Python)
	if err := in.venv(ctx, dir); err != nil {
		return nil, err
	}
	tell(operations.Libraries)
	for _, constraints := range constraintsFor(pin, in.platform(dir)) {
		// A pinned library may have been withdrawn, may not exist for this platform, or may not build here.
		if err = in.installRequirements(ctx, dir, constraints); err == nil || !hopeless.MatchString(err.Error()) && !buildFailed.MatchString(err.Error()) {
			break
		}
	}
	if err == nil {
		err = in.installBrowserPackages(ctx, dir)
	}
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(dir, "custom_nodes"), 0o755); err != nil { // ComfyUI does not start without it
		return nil, err
	}
	libraries, err := in.libraries(ctx, PythonOf(dir))
	if err != nil {
		return nil, err
	}
	record := Installed{Installation: operations.Installation{Version: pin.Version, Commit: commit, Lock: in.lockOf(dir, libraries)}}
	record.BuiltFor = record.PinID(pin)
	raw, err := json.Marshal(record)
	if err != nil {
		return nil, err
	}
	return libraries, os.WriteFile(filepath.Join(dir, recordFile), raw, 0o644)
}

// buildFailed is how uv says that a source package does not compile, as opposed to a network error.
var buildFailed = regexp.MustCompile(`Failed to build|build backend returned an error`)

// installRequirements uses pins only as constraints. They come from another GPU machine, which
// must not be able to add a package that ComfyUI does not require.
func (in *Installer) installRequirements(ctx context.Context, dir string, constraints []string) error {
	args := []string{"pip", "install", "--python", PythonOf(dir), "-r", "requirements.txt"}
	for option, lines := range map[string][]string{"constraints": constraints, "excludes": browserPackages(dir)} {
		if len(lines) == 0 {
			continue
		}
		file := "comfyume-" + option + ".txt"
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			return err
		}
		args = append(args, "--"+option, file)
	}
	if os.Getenv("UV_COMPILE_BYTECODE") != "0" { // ComfyUI's user may not write there, and would compile at every start
		args = append(args, "--compile-bytecode")
	}
	if in.Torch != "" && os.Getenv("UV_TORCH_BACKEND") == "" {
		args = append(args, "--torch-backend=auto")
	}
	_, err := in.uv(ctx, dir, args...)
	return err
}

// driverLibrary matches PyTorch and the libraries whose builds depend on the GPU driver.
var driverLibrary = regexp.MustCompile(`^(torch|torchvision|torchaudio|triton(-.*)?|(pytorch|nvidia|cuda|rocm)-.*)==|\+`)

// constraintsFor lists the constraints to try, strictest first: the platform's own libraries, those
// of the first platform that do not depend on its driver, and none.
func constraintsFor(pin operations.Pinned, platform string) (attempts [][]string) {
	locks := slices.DeleteFunc(slices.Clone(pin.Locks), func(l operations.Lock) bool { return !l.Valid() })
	if own := (operations.Pinned{Locks: locks}).Libraries(platform); own != nil {
		attempts = append(attempts, own)
	}
	if len(locks) > 0 {
		attempts = append(attempts, slices.DeleteFunc(slices.Clone(locks[0].Libraries), driverLibrary.MatchString))
	}
	return append(attempts, nil)
}

var venvPython = regexp.MustCompile(`(?m)^version(?:_info)? = (\d+\.\d+)`)

// platform names everything that decides which builds of the libraries a folder gets.
func (in *Installer) platform(dir string) string {
	parts := []string{runtime.GOOS + "/" + runtime.GOARCH}
	settings, _ := os.ReadFile(filepath.Join(dir, ".venv", "pyvenv.cfg")) // without it, the version is left out
	if m := venvPython.FindSubmatch(settings); m != nil {
		parts = append(parts, "Python "+string(m[1]))
	}
	if gpu := cmp.Or(os.Getenv("UV_TORCH_BACKEND"), in.Torch); gpu != "" {
		parts = append(parts, gpu)
	}
	return strings.Join(parts, ", ")
}

func (in *Installer) lockOf(dir string, libraries []string) operations.Lock {
	return operations.Lock{Platform: in.platform(dir), Libraries: slices.Sorted(slices.Values(operations.WithoutBrowserPackages(libraries)))}
}

// checkOutRelease checks out a release tag and returns the commit. If the tag has moved on since it
// was pinned, the pinned commit is taken from its history. A commit is never fetched by its ID,
// because GitHub would also serve one from anybody's fork.
func (in *Installer) checkOutRelease(ctx context.Context, dir string, pin operations.Pinned) (string, error) {
	git := func(args ...string) (string, error) {
		return in.run(ctx, in.Dir, append([]string{"git", "-C", dir}, args...)...)
	}
	tag := "refs/tags/v" + pin.Version
	if _, err := git("init", "--quiet"); err != nil {
		return "", err
	}
	for _, depth := range []string{"--depth=1", "--depth=200"} {
		if _, err := git("fetch", "--quiet", depth, "--", in.Source, tag); err != nil {
			return "", err
		}
		history, err := git("rev-list", "FETCH_HEAD")
		if err != nil {
			return "", err
		}
		for _, commit := range commitLine.FindAllString(history, -1) {
			if pin.Commit == "" || commit == pin.Commit {
				_, err := git("-c", "core.symlinks=false", "checkout", "--quiet", commit) // links could lead to the agent's secrets
				return commit, errors.Join(err, os.RemoveAll(filepath.Join(dir, ".git")))
			}
		}
	}
	return "", fmt.Errorf("the tag v%s no longer contains the commit that this workshop pinned (%.12s). %s", pin.Version, pin.Commit, cure.Unpin.Say())
}

var (
	commitLine = regexp.MustCompile(`(?m)^[0-9a-f]{40,64}$`)
	releaseTag = regexp.MustCompile(`(?m)^[0-9a-f]+\trefs/tags/v([0-9]{1,4}\.[0-9]{1,4}\.[0-9]{1,4})$`)
)

// Newest returns the version of the source's newest stable release.
func (in *Installer) Newest(ctx context.Context) (string, error) {
	versions, err := in.Releases(ctx)
	if err != nil {
		return "", err
	}
	return versions[0], nil
}

// Releases returns the versions of the source's stable releases, newest first. It fails if there are none.
func (in *Installer) Releases(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if _, err := exec.LookPath("git"); err != nil {
		return nil, errors.New("git is not installed on this machine")
	}
	// Servers also call this, so it needs no folder.
	git := exec.CommandContext(ctx, "git", "ls-remote", "--tags", "--refs", "--", in.Source, "v*")
	git.Env = append(sandbox.Environment(os.Environ(), []string{"GIT_SSL_CAINFO", "GIT_SSL_CAPATH", "GIT_SSL_NO_VERIFY"}), "GIT_TERMINAL_PROMPT=0")
	git.Dir, git.WaitDelay = "/", time.Second
	output, err := git.CombinedOutput()
	refs := string(output)
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, errors.New("ComfyUI's repository did not respond")
	case err != nil:
		return nil, &Failure{Lines: Last(cmp.Or(signIn.ReplaceAllString(refs, "//"), err.Error()))}
	}
	var versions []string
	for _, tag := range releaseTag.FindAllStringSubmatch(refs, -1) {
		versions = append(versions, tag[1])
	}
	if len(versions) == 0 {
		return nil, errors.New("ComfyUI's repository has no release tags")
	}
	slices.SortFunc(versions, func(a, b string) int { return operations.CompareVersions(b, a) })
	return versions, nil
}

// HasRelease reports whether any version of ComfyUI is installed.
func (in *Installer) HasRelease() bool {
	entries, _ := os.ReadDir(in.Dir) // the folder may not exist yet
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return strings.HasPrefix(e.Name(), "comfyui-") && Whole(filepath.Join(in.Dir, e.Name()))
	})
}
