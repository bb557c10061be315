// Package readahead reads the next jobs' model files into the page cache while the current jobs
// render, or while a new machine installs, so that ComfyUI does not have to wait for a slow volume.
//
// A call on a stalled volume cannot be cancelled, so all work happens in one goroutine that nothing
// waits for. Files are never mapped: a mapping that stalls can block the whole process.
package readahead

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/library"
)

const (
	// planEvery is how often the leader is asked for the next jobs.
	planEvery = time.Second
	askWithin = 3 * time.Second
	// chunkSize is how much is read before checking again that reading is allowed.
	chunkSize = 4 << 20
)

// Machine is the GPU machine that a Reader works for. Only NextModels may block.
type Machine interface {
	Renders() []gpu.Render
	// NextModels returns the models of the job that will probably follow this one.
	NextModels(context.Context, jobs.Lease) ([]string, error)
	Locate(model string) []library.Location
	// HasRead reports whether the agent has read or written a file for another purpose.
	HasRead(library.Location) bool
	// Memory returns the bytes that the machine or its control group has, and those that are free or page cache.
	Memory() (total, available int64)
	Stalled() bool
}

// file is an open model file.
type file interface {
	io.ReaderAt
	io.Closer
	// resident reports whether a range is known to be in the page cache.
	resident(offset, length int64) bool
}

// progress is how much of each file has been read.
type progress map[library.Location]int64

// Reader reads ahead for all of a machine's workers.
type Reader struct {
	machine Machine
	log     *slog.Logger
	open    func(library.Location) (file, error)

	leases []jobs.Lease // of the running jobs
	inUse  int64        // the size of their models
	done   progress     // of the planned files, during those jobs
	buffer []byte

	first preload
}

// New returns a Reader that does nothing before Run.
func New(m Machine, log *slog.Logger) *Reader {
	return &Reader{machine: m, log: log, open: openModel, done: progress{}, first: preload{passes: [2]progress{{}, {}}, uncached: map[library.Location]bool{}}}
}

// Run reads ahead until ctx ends. A read that is blocked then is left behind.
func (r *Reader) Run(ctx context.Context) error {
	go func() {
		tick := time.NewTicker(planEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if r.awaitsFirstJob() {
					r.preload(ctx)
				} else {
					r.read(ctx, r.plan(ctx))
				}
			}
		}
	}()
	<-ctx.Done()
	return nil
}

// running returns the running jobs and their leases, or nothing if reading would get in their way.
func (r *Reader) running() (renders []gpu.Render, leases []jobs.Lease) {
	renders = r.machine.Renders()
	if r.machine.Stalled() || slices.ContainsFunc(renders, func(j gpu.Render) bool { return j.Loading }) {
		return nil, nil
	}
	for _, j := range renders {
		leases = append(leases, j.Lease)
	}
	return renders, leases
}

// plan returns the files that the next jobs need and the running ones do not.
func (r *Reader) plan(ctx context.Context) (files []library.Location) {
	renders, leases := r.running()
	if len(renders) == 0 {
		r.buffer = nil
		return nil
	}
	if !slices.Equal(leases, r.leases) {
		clear(r.done) // The new job's models may have displaced them.
	}
	r.leases, r.inUse = leases, 0
	seen := map[library.Location]bool{}
	for _, j := range renders {
		for _, f := range r.locate(j.Models, seen) {
			r.inUse += f.Size
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	for _, l := range leases {
		models, _ := r.machine.NextModels(ctx, l) // An older or absent leader gives no hint.
		files = append(files, r.locate(models, seen)...)
	}
	maps.DeleteFunc(r.done, func(f library.Location, _ int64) bool { return !slices.Contains(files, f) })
	return files
}

// locate returns the models' files that are not in seen, and adds them to it.
func (r *Reader) locate(models []string, seen map[library.Location]bool) (found []library.Location) {
	for _, name := range models {
		for _, f := range r.machine.Locate(name) {
			if !seen[f] {
				seen[f], found = true, append(found, f)
			}
		}
	}
	return found
}

// budget is how much of the planned files may be in the page cache. It leaves room for the running
// jobs' models, which ComfyUI may read again at every step, and a reserve for everything else.
func (r *Reader) budget() int64 {
	total, available := r.machine.Memory()
	return available - r.inUse - max(total/10, 1<<30)
}

// read continues with the files until it is time for a new plan, or reading is no longer allowed.
func (r *Reader) read(ctx context.Context, files []library.Location) {
	deadline := time.Now().Add(planEvery)
	allowed := func(upTo int64) bool {
		_, leases := r.running()
		return ctx.Err() == nil && time.Now().Before(deadline) && slices.Equal(leases, r.leases) && upTo <= r.budget()
	}
	r.readFiles(files, r.done, allowed, func(c chunk) error {
		if c.file.resident(c.offset, c.length) {
			return nil
		}
		return r.readChunk(c)
	})
}

// chunk is a range of an open file.
type chunk struct {
	file           file
	at             library.Location
	offset, length int64
}

func (r *Reader) readChunk(c chunk) error {
	if r.buffer == nil {
		r.buffer = make([]byte, chunkSize)
	}
	_, err := c.file.ReadAt(r.buffer[:c.length], c.offset)
	return err
}

// readFiles calls read for the remaining chunks in order, until allowed refuses one. allowed is
// given the chunk's end, counted from the start of the first file.
func (r *Reader) readFiles(files []library.Location, done progress, allowed func(upTo int64) bool, read func(chunk) error) {
	var before int64 // the size of the files ahead of this one
	for _, f := range files {
		if err := r.readFile(f, done, func(upTo int64) bool { return allowed(before + upTo) }, read); err != nil {
			r.log.Debug("could not read a model ahead", "err", err)
			done[f] = f.Size // ComfyUI will report it.
		}
		if done[f] < f.Size {
			return
		}
		before += f.Size
	}
}

func (r *Reader) readFile(at library.Location, done progress, allowed func(upTo int64) bool, read func(chunk) error) (err error) {
	more := func() bool { return done[at] < at.Size && allowed(min(done[at]+chunkSize, at.Size)) }
	if !more() {
		return nil
	}
	f, err := r.open(at)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for again := true; again; again = more() {
		c := chunk{f, at, done[at], min(chunkSize, at.Size-done[at])}
		if err := read(c); err != nil {
			return err
		}
		done[at] += c.length
	}
	return nil
}

type modelFile struct{ *os.File }

// openModel refuses anything that has replaced the file since it was located, such as a pipe.
func openModel(at library.Location) (file, error) {
	f, err := os.OpenFile(at.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() != at.Size {
		return nil, errors.Join(errors.New("the model file has changed"), err, f.Close())
	}
	return modelFile{f}, nil
}
