package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// confinement runs approved code without network access, and never as root. The code has an OS user
// other than the agent's, or is limited by Landlock, or both.
type confinement struct {
	dir    string // the agent's; the code may read it
	work   string // the code's own folder
	user   *sandbox.User
	access *sandbox.Access // nil without Landlock
	output tail            // of the last program
}

// confinementError is why a machine cannot run a build or an install.py.
type confinementError struct{ reason string }

func (e *confinementError) Error() string {
	return "This machine can't isolate installation code: " + e.reason
}

// confinedUsers prefers the user that was named for ComfyUI, who is known to be able to run its Python.
func (in *Installer) confinedUsers() (sandbox.Users, error) {
	if runtime.GOOS != "linux" {
		return sandbox.Users{}, errors.New("that requires Linux")
	}
	users, err := sandbox.FindUsers(in.User)
	if err == nil && (users.Name() == "root" || users.Ours()) {
		users, err = sandbox.FindUsers("")
	}
	if err != nil || !users.Ours() {
		return users, err
	}
	if os.Geteuid() == 0 {
		return users, errors.New("the agent runs as root, but isn't allowed to switch to another user")
	}
	if err := sandbox.CheckLandlock(); err != nil {
		return users, fmt.Errorf("the agent can't switch to another user, and %w", err)
	}
	return users, nil
}

// confine prepares a confinement, which must be closed. The error may be a *confinementError.
func (in *Installer) confine(ctx context.Context, base Base) (_ *confinement, err error) {
	users, err := in.confinedUsers()
	if err != nil {
		return nil, &confinementError{err.Error()}
	}
	dir, err := os.MkdirTemp(in.Dir, "building-")
	if err != nil {
		return nil, err
	}
	c := &confinement{dir: dir, work: filepath.Join(dir, "work")}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if c.user, err = users.For(in.Dir); err != nil {
		return nil, err
	}
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(c.work, 0o700), c.user.Own(c.work)); err != nil {
		return nil, err
	}
	if sandbox.CheckLandlock() == nil {
		c.access = &sandbox.Access{
			Hidden: append([]string{filepath.Dir(in.Dir), "/tmp", "/var/tmp", os.TempDir()}, in.Hidden...),
			Read:   []string{in.Dir, base.Dir},
		}
		if python, err := exec.LookPath(base.Python); err == nil {
			target, _ := filepath.EvalSymlinks(python) // Relative paths are ignored.
			c.access.Read = append(c.access.Read, filepath.Dir(filepath.Dir(python)), filepath.Dir(filepath.Dir(target)))
		}
	}
	err = c.run(ctx, 10*time.Minute, c.work, nil, base.Python, "-I", "-c", "import os, sys; os.listdir(sys.argv[1])", dir)
	switch {
	case errors.Is(err, sandbox.ErrOfflineUnsupported):
		return nil, &confinementError{err.Error()}
	case codeAtFault(err):
		return nil, &confinementError{"an unprivileged user can't run ComfyUI's Python, or can't read " + in.Dir + "\n" + err.Error()}
	case err != nil:
		return nil, err
	}
	return c, nil
}

func (c *confinement) close() {
	c.user.Release()
	_ = os.RemoveAll(c.dir) // Tidy removes what is left.
}

// codeError is a confined program's own failure, which trying again would repeat.
type codeError struct{ output string }

func (e *codeError) Error() string { return e.output }

func codeAtFault(err error) bool { return errors.As(err, new(*codeError)) }

// run runs a program in dir, which it may change along with c.work.
func (c *confinement) run(ctx context.Context, limit time.Duration, dir string, env []string, args ...string) error {
	cfg := sandbox.Config{
		Name: "build", Args: withUmask(args), Dir: dir, Home: c.work, User: c.user, Offline: true, LowPriority: true,
		Env: slices.Concat(sandbox.Environment(os.Environ(), nil), []string{"HOME=" + c.work, "TMPDIR=" + c.work, "PYTHONDONTWRITEBYTECODE=1", "PYTHONUNBUFFERED=1"}, env),
	}
	if c.access != nil {
		access := *c.access
		access.Write = []string{c.work, dir}
		cfg.Access = &access
	}
	c.output = tail{}
	cfg.Out = &c.output
	p, err := sandbox.Start(cfg)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(limited, p.Kill)()
	err = p.Wait()
	output := strings.Join(shorten(Last(string(c.output.kept))), "\n")
	ended, _ := errors.AsType[*sandbox.Ended](err)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil:
		return nil
	case limited.Err() != nil:
		return &codeError{fmt.Sprintf("%s\nStopped after %.0f minutes.", output, limit.Minutes())}
	case ended == nil, ended.Signal == os.Kill, strings.Contains(output, "No space left on device"): // out of memory or disk space
		return fmt.Errorf("%s\n%w", output, err)
	case output == "":
		output = err.Error()
	}
	return &codeError{output}
}

// readResult returns a small file that the code wrote below c.work, or "" if there is none.
func (c *confinement) readResult(name string) string {
	root, err := os.OpenRoot(c.work)
	if err != nil {
		return ""
	}
	defer func() { _ = root.Close() }() // It is only read.
	if info, err := root.Stat(name); err != nil || !c.wrote(info) || info.Size() > 1<<20 {
		return ""
	}
	text, _ := root.ReadFile(name) // An unreadable file counts as missing.
	return string(text)
}

// wrote reports whether a file is a regular one of the code's user, and so not a hard link to a secret.
func (c *confinement) wrote(info fs.FileInfo) bool {
	uid, _ := c.user.IDs()
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && info.Mode().IsRegular() && int(stat.Uid) == uid
}

// freeze copies a folder that the code could change into a new one that only the agent can. A link
// to a file in the same folder becomes a copy. Other links and special files are returned instead.
func (c *confinement) freeze(from, to string) (omitted []string, err error) {
	root, err := os.OpenRoot(from)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }() // It is only read.
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, name)
		if entry.IsDir() {
			return errors.Join(os.Mkdir(target, 0o755), os.Chmod(target, 0o755))
		}
		info, err := root.Stat(name)
		if err != nil || !c.wrote(info) {
			omitted = append(omitted, name)
			return nil
		}
		file, err := root.Open(name)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // It is only read.
		if info.Mode()&0o111 != 0 {
			return writeFile(target, file, 0o755)
		}
		return writeFile(target, file, 0o644)
	})
	return omitted, err
}

// writeFile creates a file with exactly this mode, whatever the umask.
func writeFile(path string, content io.Reader, mode fs.FileMode) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Chmod(mode), file.Close())
}
