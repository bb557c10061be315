package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/picture"
)

// Workspace is a temporary folder in which a program runs several times, one run at a time. It does
// not wait for the Runner's limiters, so its user must limit how many exist.
type Workspace struct {
	blobs   blob.Store
	program string
	cfg     sandbox.Config
	remove  func() error
}

// Available returns ErrUnavailable if this machine has no ffmpeg.
func Available() error {
	_, err := findProgram("ffmpeg")
	return err
}

func findProgram(name string) (string, error) {
	program, err := exec.LookPath(name)
	if err != nil || !sandbox.Prepared() {
		return "", errors.Join(ErrUnavailable, err)
	}
	return program, nil
}

// NewWorkspace creates a Workspace for ffmpeg inside parent. The caller must close it.
func (r *Runner) NewWorkspace(parent string) (*Workspace, error) {
	return r.newWorkspace(parent, "ffmpeg")
}

func (r *Runner) newWorkspace(parent, name string) (*Workspace, error) {
	program, err := findProgram(name)
	if err != nil {
		return nil, err
	}
	dir, remove, err := folder.Temp(parent, "ffmpeg")
	if err != nil {
		return nil, err
	}
	w := &Workspace{blobs: r.blobs, program: program, cfg: sandbox.Config{Name: name, Dir: dir, Home: dir}, remove: remove}
	if err := isolate(&w.cfg, program); err != nil {
		return nil, errors.Join(err, remove())
	}
	return w, nil
}

// LowerPriority makes later runs yield the CPU to other sessions too.
func (w *Workspace) LowerPriority() { w.cfg.LowPriority = true }

// Close deletes the folder.
func (w *Workspace) Close() error {
	defer w.cfg.User.Release()
	return w.remove()
}

// Create creates a file that the program can read.
func (w *Workspace) Create(name string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(w.cfg.Dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Chmod(0o644); err != nil { // whatever the umask; the folder keeps other users out
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// writeTable creates a tone map's lookup table, unless an earlier run did.
func (w *Workspace) writeTable(m mediafile.ToneMap) error {
	if !m.Needed() {
		return nil
	}
	f, err := w.Create(m.TableName())
	if errors.Is(err, os.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	_, err = f.Write(m.Table())
	return errors.Join(err, f.Close())
}

// Open opens a file of 1 to maxSize bytes that the program wrote.
func (w *Workspace) Open(name string, maxSize int64) (_ *os.File, size int64, err error) {
	return openOutput(w.cfg.Dir, name, maxSize)
}

// Run runs the program until it ends or ctx does. in may be nil. What the program writes to "pipe:1" goes to out.
func (w *Workspace) Run(ctx context.Context, in *Input, options []string, out io.Writer) error {
	if in != nil && in.Converter != nil {
		return w.runConverted(ctx, in, options, out)
	}
	return w.run(ctx, in, options, out, limitScript, maxWorkspaceRun)
}

// maxWorkspaceRun is longer than any caller's deadline.
const maxWorkspaceRun = 24 * time.Hour

func (w *Workspace) run(ctx context.Context, in *Input, options []string, out io.Writer, script string, timeout time.Duration) (err error) {
	var input []string
	var files []blob.Ref
	if in != nil {
		if input, err = in.arguments(); err != nil {
			return err
		}
		if err := w.writeTable(in.ToneMap); err != nil {
			return err
		}
		files = in.Files
	}
	source, err := serveInput(ctx, w.blobs, files)
	if err != nil {
		return err
	}
	defer source.close()

	cfg := w.cfg
	cfg.Out, cfg.Err = out, io.Discard
	cfg.Env = []string{"PATH=/usr/bin:/bin", "http_proxy=" + source.proxyURL}
	cfg.Args = slices.Concat([]string{
		"/bin/sh", "-c", script, "sh", w.program, "-v", "quiet", "-threads", "2", "-max_pixels", strconv.Itoa(picture.MaxPixels),
	}, input, options)
	err = execute(ctx, cfg, timeout)
	if failure := source.failure.Load(); failure != nil && ctx.Err() == nil { // It also explains why the program failed.
		return *failure
	}
	if err != nil {
		return fmt.Errorf("%s: %w", cfg.Name, err)
	}
	return nil
}
