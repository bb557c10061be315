// Package ffmpeg runs ffmpeg and ffprobe on users' files at a gateway. The files are untrusted and
// the server is small, so each run is isolated from the workshop's data and limited in time,
// memory and output, and only a few run at once.
package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// Limits of one run.
const (
	probeTimeout  = 10 * time.Second
	encodeTimeout = 20 * time.Second // after which ffmpeg is asked to finish what it has
	finishTimeout = 3 * time.Second
	maxOutput     = 12 << 20 // bytes

	// limitScript allows 1 GiB of memory and lowers the priority. It discards diagnostics, which
	// would quote the prompts in a file's tags.
	limitScript = `exec 2>/dev/null; ulimit -d 1048576; exec nice "$@"`
)

// ErrUnavailable reports that this machine has no ffmpeg, or no way to isolate it.
var ErrUnavailable = errors.New("ffmpeg is not available")

// Runner runs the programs for one gateway. It is safe for concurrent use.
type Runner struct {
	blobs    blob.Store
	probes   pool
	encoders pool
}

// pool has separate slots for inputs that are streamed from the backup bucket. A bucket that stalls
// during a run then delays only its own readers.
type pool struct{ local, streamed *limiter }

// New returns a Runner that reads its inputs from blobs.
func New(blobs blob.Store) *Runner {
	encoders := min(2, max(1, runtime.NumCPU()/2))
	return &Runner{blobs: blobs, probes: pool{newLimiter(1), newLimiter(1)}, encoders: pool{newLimiter(encoders), newLimiter(1)}}
}

// FirstStreamed returns the index of the first file that is streamed from the backup bucket, or -1. It doesn't ask the bucket.
func (r *Runner) FirstStreamed(ctx context.Context, files []blob.Ref) int {
	store, ok := r.blobs.(interface {
		Streams(context.Context, blob.Ref) bool
	})
	return slices.IndexFunc(files, func(ref blob.Ref) bool { return ok && store.Streams(ctx, ref) })
}

// CheckInputs opens the first file that is streamed from the backup bucket, if there is one. Call
// it before waiting for anything that is shared.
func (r *Runner) CheckInputs(ctx context.Context, files []blob.Ref) (streamed bool, _ error) {
	i := r.FirstStreamed(ctx, files)
	if i < 0 {
		return false, nil
	}
	f, err := r.blobs.Open(ctx, files[i])
	if err != nil {
		return true, err
	}
	return true, f.Close()
}

// acquire waits for a slot in which to read in. The caller must release it.
func (r *Runner) acquire(ctx context.Context, p pool, user cluster.User, in Input) (release func(), _ error) {
	switch streamed, err := r.CheckInputs(ctx, in.Files); {
	case err != nil:
		return nil, err
	case streamed:
		return p.streamed.acquire(ctx, user)
	}
	return p.local.acquire(ctx, user)
}

// Probe returns ffprobe's JSON report on the first video stream. entries is its -show_entries.
func (r *Runner) Probe(ctx context.Context, user cluster.User, in Input, entries string) ([]byte, error) {
	return r.probe(ctx, user, in, probeTimeout, "-select_streams", "v:0", "-show_entries", entries)
}

func (r *Runner) probe(ctx context.Context, user cluster.User, in Input, timeout time.Duration, options ...string) ([]byte, error) {
	return r.run(ctx, user, command{
		program: "ffprobe", pool: r.probes, timeout: timeout, input: in,
		output: slices.Concat(options, []string{"-of", "json"}),
	})
}

// Rejected reports whether an error means that ffprobe ran and could not read its input.
func Rejected(err error) bool {
	var ended *sandbox.Ended
	return errors.As(err, &ended) && ended.Signal == 0 && ended.Code == 1
}

// Encode returns the WebM file that the output options describe. If the time or size limit is
// reached, the file holds what was encoded until then.
func (r *Runner) Encode(ctx context.Context, user cluster.User, in Input, options []string) ([]byte, error) {
	return r.run(ctx, user, command{
		program: "ffmpeg", pool: r.encoders, timeout: encodeTimeout, input: in,
		output: slices.Concat(options, []string{
			"-nostdin", "-threads", "2", "-filter_threads", "1", "-map_metadata", "-1", "-fs", strconv.Itoa(maxOutput), "-f", "webm", "-y", outputName,
		}),
	})
}

const outputName = "out"

type command struct {
	program string
	pool    pool
	timeout time.Duration
	input   Input
	output  []string
}

func (r *Runner) run(ctx context.Context, user cluster.User, cmd command) (_ []byte, err error) {
	if _, err := findProgram(cmd.program); err != nil {
		return nil, err
	}
	if _, err := cmd.input.arguments(); err != nil {
		return nil, err
	}
	release, err := r.acquire(ctx, cmd.pool, user, cmd.input)
	if err != nil {
		return nil, err
	}
	defer release()

	w, err := r.newWorkspace("", cmd.program)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	script := limitScript
	if cmd.program == "ffprobe" {
		script += " >" + outputName
	}
	if err := w.run(ctx, &cmd.input, cmd.output, io.Discard, script, cmd.timeout); err != nil {
		return nil, err
	}
	return readOutput(w.cfg.Dir)
}

// isolate keeps the program from the workshop's data, with an OS user of its own, with Landlock,
// or with both. A Linux server that can do neither does not run it. Other systems can never do
// so, and already run ComfyUI as the agent's user.
func isolate(cfg *sandbox.Config, program string) error {
	users, err := sandbox.FindUsers("")
	if err != nil {
		return err
	}
	if err := sandbox.CheckLandlock(); err == nil {
		cfg.Access = &sandbox.Access{Hidden: []string{"/"}, Read: systemFiles(program), Write: []string{cfg.Dir}}
	} else if users.Ours() && runtime.GOOS == "linux" {
		return errors.Join(ErrUnavailable, err)
	}
	if cfg.User, err = users.For(cfg.Dir); err != nil {
		return err
	}
	if err := cfg.User.Own(cfg.Dir); err != nil {
		cfg.User.Release()
		return err
	}
	return nil
}

// systemFiles lists what a program needs in order to start.
func systemFiles(program string) []string {
	paths := []string{
		program, "/usr", "/bin", "/lib", "/lib64", "/nix/store", "/etc/ld.so.cache",
		"/dev/null", "/dev/urandom", "/proc/cpuinfo", "/sys/devices/system/cpu",
	}
	if target, err := filepath.EvalSymlinks(program); err == nil {
		paths = append(paths, filepath.Join(filepath.Dir(target), "..", "lib"))
	}
	return paths
}

// execute runs the program until it ends, its time is up or ctx ends.
func execute(ctx context.Context, cfg sandbox.Config, timeout time.Duration) error {
	lowPriority := cfg.LowPriority
	cfg.LowPriority = false // The script already runs nice, and a starved run would hold up its queue.
	p, err := sandbox.Start(cfg)
	if err != nil {
		return err
	}
	if lowPriority {
		// Linux can schedule each session as a group, and then a process's niceness only counts within it. Elsewhere this fails harmlessly.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", p.PID()), []byte("10"), 0)
	}
	defer context.AfterFunc(ctx, p.Kill)()
	terminate := time.AfterFunc(timeout, p.Terminate)
	defer time.AfterFunc(timeout+finishTimeout, p.Kill).Stop()
	err = p.Wait()
	timedOut := !terminate.Stop()
	var ended *sandbox.Ended
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case timedOut && errors.As(err, &ended) && ended.Signal != syscall.SIGKILL && ended.Signal != syscall.SIGTERM:
		return nil // ffmpeg caught the signal and completed its file
	}
	return err
}

// readOutput reads the result of a run in dir.
func readOutput(dir string) (_ []byte, err error) {
	// ffmpeg stops a little after -fs, because it finishes the cluster that it is writing.
	f, size, err := openOutput(dir, outputName, 2*maxOutput)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	out := make([]byte, size)
	_, err = io.ReadFull(f, out)
	return out, err
}

// openOutput opens a result without trusting it: it follows no link out of dir and waits for no pipe.
func openOutput(dir, name string, maxSize int64) (_ *os.File, size int64, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = root.Close() }() // nothing was written
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err == nil && (!info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxSize) {
		err = errors.New("the output is empty or too large")
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}
