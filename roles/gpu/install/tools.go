package install

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// Failure is a program that did not do its work.
type Failure struct {
	Lines  []string           // the last that it printed
	Blames string             // the pack because of which trying again will not help
	Faults []operations.Fault // every pack that is to blame; see Blame
}

// Blame returns the failure that some packs have caused. faults must not be empty.
func Blame(faults []operations.Fault) *Failure {
	return &Failure{Lines: faults[0].Lines, Blames: faults[0].Pack, Faults: faults}
}

func (f *Failure) Error() string { return strings.Join(f.Lines, "\n") }

// Last are the lines of a text that a Failure has.
func Last(text string) []string {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	return lines[max(0, len(lines)-operations.MaxLines):]
}

// tail keeps the end of what is written.
type tail struct{ kept []byte }

func (t *tail) Write(p []byte) (int, error) {
	t.kept = append(t.kept[max(0, len(t.kept)-1<<18):], p...)
	return len(p), nil
}

var signIn = regexp.MustCompile(`//[^/\s]*@`)

// run returns what a program printed. It ends with this agent, however that does: else two would write into
// one folder after a kill.
func (in *Installer) run(ctx context.Context, dir string, args ...string) (string, error) {
	env := []string{
		"UV_CACHE_DIR=" + filepath.Join(in.Dir, "cache"), "UV_PYTHON_INSTALL_DIR=" + filepath.Join(dir, ".python"), "UV_SYSTEM_CERTS=1", "UV_NO_CONFIG=1",
		"NO_COLOR=1", "GIT_TERMINAL_PROMPT=0", "GIT_HTTP_LOW_SPEED_LIMIT=1000", "GIT_HTTP_LOW_SPEED_TIME=60",
	}
	if in.Index != "" {
		env = append(env, "UV_DEFAULT_INDEX="+in.Index)
	}
	for _, kv := range os.Environ() {
		if strings.HasPrefix(kv, "UV_") && !strings.HasPrefix(kv, "UV_COMPILE_BYTECODE=") || strings.HasPrefix(kv, "GIT_SSL_") {
			env = append(env, kv)
		}
	}
	if _, err := exec.LookPath(args[0]); err != nil {
		return "", fmt.Errorf("%s is not installed on this machine. %s", args[0], cure.InstallTool.Say(filepath.Base(args[0])))
	}
	var out tail
	p, err := sandbox.Start(sandbox.Config{
		Name: "install", Args: withUmask(args),
		Dir: dir, Home: in.Dir, Env: append(sandbox.Environment(os.Environ(), nil), env...), Out: &out,
	})
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, p.Kill)()
	if err := p.Wait(); err != nil {
		return "", &Failure{Lines: Last(cmp.Or(signIn.ReplaceAllString(string(out.kept), "//"), err.Error()))}
	}
	return string(out.kept), nil
}

// withUmask makes a program create files that ComfyUI's user can read.
func withUmask(args []string) []string {
	return append([]string{"/bin/sh", "-c", `umask 022 && exec "$@"`, "sh"}, args...)
}

// checkOutSubmodules adds the submodules of a pack, or of one of its Git requirements, to its folder.
func (in *Installer) checkOutSubmodules(ctx context.Context, dir string, sources operations.Sources, requirement string) error {
	for _, s := range sources.List() {
		if s.Requirement != requirement || s.Folder == "" {
			continue
		}
		if !filepath.IsLocal(s.Folder) {
			return fmt.Errorf("the submodule %q is outside its repository", s.Folder)
		}
		if err := in.checkOut(ctx, filepath.Join(dir, s.Folder), s.Link, s.Commit); err != nil {
			return fmt.Errorf("submodule %s: %w", s.Folder, err)
		}
	}
	return nil
}

// checkOut makes a folder of one commit. Links become plain files: they could lead to the agent's secrets.
func (in *Installer) checkOut(ctx context.Context, dir, repository, ref string) error {
	for _, args := range [][]string{
		{"git", "init", "--quiet", dir},
		{"git", "-C", dir, "fetch", "--quiet", "--depth=1", "--", repository, ref},
		{"git", "-C", dir, "-c", "core.symlinks=false", "checkout", "--quiet", "FETCH_HEAD"},
	} {
		if _, err := in.run(ctx, in.Dir, args...); err != nil {
			return err
		}
	}
	return os.RemoveAll(filepath.Join(dir, ".git"))
}

var pinned = regexp.MustCompile(`(?m)^[a-z0-9][\w.-]*==[\w.+!-]+`)

// libraries are those of a Python, as name==version.
func (in *Installer) libraries(ctx context.Context, python string) ([]string, error) {
	out, err := in.uv(ctx, in.Dir, "pip", "list", "--format=freeze", "--python", python)
	return pinned.FindAllString(out, -1), err
}

const uvVersion = "0.13.15"

// uvWheel is the file at PyPI that has uv for this machine, and its SHA-256.
func uvWheel() (link, sum string) {
	w := map[string][3]string{
		"linux/amd64":  {"3c/02/3b4eb5ec9e7fa1dc7d195a09e46dbc828ba671f728d7fe257ae6ec77c7b5", "manylinux2014_x86_64.manylinux_2_17_x86_64", "58264a947daa2a6da71cd7d63542c0cb3369e70aec905fa13d936d7c67c93b28"},
		"linux/arm64":  {"1f/c5/10ce0dbd6da22cd6863ecdb9447377e14309719fd802fd7a9b042278ff46", "manylinux_2_28_aarch64", "7f8d136d62775710dbcf4b00b784ffbee59151d6f6a68e5dc832505290fb4086"},
		"darwin/arm64": {"11/e6/4aa347863e6dfd61e834e529ea8b0d16e357cc798ced8af406cc13cb1f35", "macosx_11_0_arm64", "ad07db18d9b73584fdd080232756121175c8444f09a1c2198c5652f5ff28a796"},
	}[runtime.GOOS+"/"+runtime.GOARCH]
	return fmt.Sprintf("https://files.pythonhosted.org/packages/%s/uv-%s-py3-none-%s.whl", w[0], uvVersion, w[1]), w[2]
}

// uv runs the one that $UV names, else the pinned one, which is fetched the first time.
func (in *Installer) uv(ctx context.Context, dir string, args ...string) (string, error) {
	path, err := in.findUV(ctx)
	if err != nil {
		return "", err
	}
	return in.run(ctx, dir, append([]string{path}, args...)...)
}

func (in *Installer) findUV(ctx context.Context) (string, error) {
	path := cmp.Or(os.Getenv("UV"), filepath.Join(in.Dir, "uv-"+uvVersion))
	if _, err := os.Stat(path); err != nil {
		if err := fetchUV(ctx, path); err != nil {
			return "", fmt.Errorf("could not download uv %s: %w", uvVersion, err)
		}
	}
	return path, nil
}

func fetchUV(ctx context.Context, to string) error {
	link, sum := uvWheel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, link, nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Timeout: 10 * time.Minute}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 100<<20))
	if err != nil || fmt.Sprintf("%x", sha256.Sum256(raw)) != sum {
		return cmp.Or(err, fmt.Errorf("%s did not return the expected file (HTTP %d)", req.URL.Host, resp.StatusCode))
	}
	wheel, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err == nil {
		raw, err = fs.ReadFile(wheel, "uv-"+uvVersion+".data/scripts/uv")
	}
	if err == nil {
		err = errors.Join(folder.Write(to+".new", raw), os.Chmod(to+".new", 0o700))
	}
	if err != nil {
		return err
	}
	return os.Rename(to+".new", to)
}
