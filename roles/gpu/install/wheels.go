package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed" // build_wheel.py
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/ahelme/comfyume/cluster/operations"
)

//go:embed build_wheel.py
var buildWheelSource string

const (
	buildTimeLimit = 30 * time.Minute
	maxArchiveSize = 1 << 30
)

// wheel is a library that was built on this machine.
type wheel struct{ name, path string }

func (w wheel) requirement() string {
	return w.name + " @ " + (&url.URL{Scheme: "file", Path: w.path}).String()
}

var (
	wheelFile      = regexp.MustCompile(`^(\w[\w.]*)(-[\w.+!]+){4,5}\.whl$`)
	nameSeparators = regexp.MustCompile(`[-_.]+`)
)

// wheelIn finds the wheel in a folder.
func wheelIn(dir string) (wheel, bool) {
	entries, _ := os.ReadDir(dir) // It is missing until the build has finished.
	for _, entry := range entries {
		if m := wheelFile.FindStringSubmatch(entry.Name()); m != nil && entry.Type().IsRegular() {
			return wheel{nameSeparators.ReplaceAllString(strings.ToLower(m[1]), "-"), filepath.Join(dir, entry.Name())}, true
		}
	}
	return wheel{}, false
}

// project is the source code of a library.
type project struct {
	title        string // for messages
	id           string // identifies the code
	subdirectory string
	env          []string
	// fetch puts the code into a new folder or archive inside dir, and returns its path.
	fetch func(dir string) (string, error)
}

func (r *resolver) buildFromGit(ctx context.Context, all operations.Sources, source operations.GitSource, git GitRequirement) (wheel, error) {
	return r.build(ctx, project{
		title: source.Link, id: source.Link + "@" + source.Commit, subdirectory: git.subdirectory,
		env: []string{"SETUPTOOLS_SCM_PRETEND_VERSION=0+" + source.Commit}, // The checkout has no tags.
		fetch: func(dir string) (string, error) {
			dir = filepath.Join(dir, "checkout")
			err := r.in.checkOut(ctx, dir, source.Link, source.Commit)
			if err == nil {
				err = r.in.checkOutSubmodules(ctx, dir, all, source.Requirement)
			}
			if err != nil && CommitGone(err) {
				err = badRequirements(fmt.Sprintf("%v\nThe approved commit of %s is no longer available.", err, source.Link))
			}
			return dir, err
		},
	})
}

func (r *resolver) buildFromIndex(ctx context.Context, pin string) (wheel, error) {
	name, version, _ := strings.Cut(pin, "==")
	w, err := r.build(ctx, project{title: name + " " + version, id: pin, fetch: func(dir string) (string, error) {
		text, err := r.runCompile(ctx, request{needs: []string{pin}, unbuilt: []string{name}}, "pylock.toml", "--no-deps")
		if err != nil {
			return "", err
		}
		var lock struct {
			Packages []struct{ Sdist sourceArchive }
		} // PEP 751
		if _, err := toml.Decode(text, &lock); err != nil || len(lock.Packages) != 1 {
			return "", badRequirements("The package index has no source archive for " + pin + ".")
		}
		return r.in.download(ctx, lock.Packages[0].Sdist, dir)
	}})
	if err == nil && w.name != name {
		err = badRequirements(fmt.Sprintf("The source archive of %s contains %s instead.", name, w.name))
	}
	return w, err
}

// build returns a project's wheel, which is kept for later environments.
func (r *resolver) build(ctx context.Context, p project) (wheel, error) {
	dir := filepath.Join(r.in.Dir, fmt.Sprintf("wheel-%.8x", sha256.Sum256(fmt.Appendln(nil, r.base, r.have, p.id, p.subdirectory))))
	if w, ok := wheelIn(dir); ok {
		return w, nil
	}
	if err := r.failedBuilds[dir]; err != nil {
		return wheel{}, err
	}
	err := r.buildConfined(ctx, p, dir)
	w, ok := wheelIn(dir)
	switch {
	case err == nil && ok:
		return w, nil
	case err == nil:
		err = badRequirements("Building " + p.title + " produced no wheel.")
	case errors.As(err, new(*confinementError)):
		err = badRequirements(fmt.Sprintf("%s must be built from source.\n%v", p.title, err))
	case codeAtFault(err), unsatisfiable(err):
		err = badRequirements(fmt.Sprintf("%v\n%s couldn't be built from source (builds have no network access).", err, p.title))
	}
	r.failedBuilds[dir] = err
	return wheel{}, err
}

// buildConfined follows PEP 517. Between its steps, the agent installs the wheels that the next one needs.
func (r *resolver) buildConfined(ctx context.Context, p project, to string) error {
	c, err := r.in.confine(ctx, r.base)
	if err != nil {
		return err
	}
	defer c.close()
	source, err := p.fetch(c.dir)
	if err != nil {
		return err
	}
	tools := filepath.Join(c.dir, "tools")
	env := append([]string{"PYTHONPATH=" + tools, "PATH=" + filepath.Join(tools, "bin") + ":" + os.Getenv("PATH")}, p.env...)
	step := func(args ...string) error {
		return c.run(ctx, buildTimeLimit, c.work, env, append([]string{r.base.Python, "-c", buildWheelSource}, args...)...)
	}
	if err := step("unpack", source); err != nil {
		return err
	}
	folder := path.Join("source", p.subdirectory)
	system, err := readBuildSystem(c.readResult(path.Join(folder, "pyproject.toml")))
	if err != nil {
		return err
	}
	hook := append([]string{folder, system.Backend}, system.BackendPath...)
	needs := strings.Join(system.Requires, "\n")
	if err := r.installBuildTools(ctx, c.dir, tools, needs); err != nil {
		return err
	}
	if err := step(append([]string{"requires"}, hook...)...); err != nil {
		return err
	}
	if more := c.readResult("requires.txt"); more != "" {
		if err := r.installBuildTools(ctx, c.dir, tools, needs+"\n"+more); err != nil {
			return err
		}
	}
	if err := step(append([]string{"build"}, hook...)...); err != nil {
		return err
	}
	built, frozen := filepath.Join(c.work, "wheel"), filepath.Join(c.dir, "frozen")
	if info, err := os.Lstat(built); err != nil || !info.IsDir() {
		return &codeError{"The build removed its output folder."}
	}
	if _, err := c.freeze(built, frozen); err != nil {
		return err
	}
	flush(frozen)
	return errors.Join(os.RemoveAll(to), os.Rename(frozen, to))
}

type buildSystem struct {
	Requires    []string
	Backend     string   `toml:"build-backend"`
	BackendPath []string `toml:"backend-path"`
}

// readBuildSystem applies the defaults of PEP 517 and 518 to a pyproject.toml, which may be empty.
func readBuildSystem(pyproject string) (buildSystem, error) {
	var file struct {
		System buildSystem `toml:"build-system"`
	}
	if _, err := toml.Decode(pyproject, &file); err != nil {
		return buildSystem{}, &codeError{"pyproject.toml: " + err.Error()}
	}
	if file.System.Backend == "" {
		file.System.Backend = "setuptools.build_meta:__legacy__"
		file.System.Requires = append(file.System.Requires, "setuptools>=40.8.0")
	}
	return file.System, nil
}

// installBuildTools installs wheels from the index, and ignores links and options. A build also sees
// ComfyUI's libraries, so that extensions are compiled against the PyTorch that will load them.
func (r *resolver) installBuildTools(ctx context.Context, dir, target, requirements string) error {
	needs, _ := operations.Requirements(requirements)
	if len(needs) == 0 {
		return nil
	}
	if err := os.WriteFile(filepath.Join(dir, "fixed.txt"), []byte(strings.Join(fixedLibraries(r.have), "\n")), 0o600); err != nil {
		return err
	}
	_, err := r.in.uv(ctx, dir, append([]string{
		"pip", "install", "--python", r.base.Python, "--target", target, "--only-binary=:all:", "--no-compile-bytecode", "--excludes=fixed.txt", "--",
	}, needs...)...)
	return blameRequirements(err)
}

// sourceArchive is an entry of a pylock.toml.
type sourceArchive struct {
	URL, Path string
	Hashes    struct{ SHA256 string }
}

// download saves an archive in dir, and returns its path.
func (in *Installer) download(ctx context.Context, a sourceArchive, dir string) (string, error) {
	link, err := url.Parse(a.URL)
	if err != nil {
		return "", badRequirements("The package index has an invalid link to a source archive.")
	}
	if a.URL == "" {
		link = &url.URL{Scheme: "file", Path: a.Path}
	}
	body, err := in.openArchive(ctx, link)
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }() // It is only read.
	name, sum := path.Base(link.Path), sha256.New()
	file := filepath.Join(dir, "archive-"+name)
	if err := writeFile(file, io.TeeReader(io.LimitReader(body, maxArchiveSize), sum), 0o644); err != nil {
		return "", fmt.Errorf("could not download %s: %w", name, err)
	}
	if want := a.Hashes.SHA256; want != "" && !strings.EqualFold(want, fmt.Sprintf("%x", sum.Sum(nil))) {
		return "", fmt.Errorf("%s does not match the package index's checksum", name)
	}
	return file, nil
}

func (in *Installer) openArchive(ctx context.Context, link *url.URL) (io.ReadCloser, error) {
	index, err := url.Parse(cmp.Or(os.Getenv("UV_DEFAULT_INDEX"), in.Index))
	if err != nil {
		return nil, errors.New("the address of the package index is invalid")
	}
	// A remote index must not be able to name this machine's files.
	if link.Scheme == "file" && (index.Host == "" && index.Path != "" || os.Getenv("UV_FIND_LINKS") != "") {
		return os.Open(link.Path)
	}
	if link.Scheme == index.Scheme && link.Host == index.Host {
		link.User = index.User
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, link.String(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity") // Some servers label a .tar.gz as compressed in transit.
	resp, err := (&http.Client{Timeout: 20 * time.Minute}).Do(req)
	if err != nil {
		return nil, errors.New(signIn.ReplaceAllString(err.Error(), "//"))
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("%s answered HTTP %d for %s", link.Host, resp.StatusCode, path.Base(link.Path)), resp.Body.Close())
	}
	return resp.Body, nil
}
