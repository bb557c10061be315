package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/embedded"
	"github.com/ahelme/comfyume/roles/gpu/internal/delivery"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// Depot is where bytes are kept that must outlive this machine.
type Depot interface {
	// Fetch brings an input of a job into Blobs.
	Fetch(ctx context.Context, l jobs.Lease, ref cluster.Ref) error
	// Keep takes a blob out of Blobs and returns when it is kept: verified, on a
	// machine that counts. The zero lease is for what belongs to no job.
	Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error
	// Kept reports whether, and how large, it is.
	Kept(ctx context.Context, l jobs.Lease, ref cluster.Ref) (int64, bool)
}

// Here is the Depot of a machine that keeps bytes itself.
type Here struct{ Blobs blob.Store }

// Fetch has nothing to bring.
func (Here) Fetch(context.Context, jobs.Lease, cluster.Ref) error { return nil }

// Keep has nothing to take away.
func (Here) Keep(context.Context, jobs.Lease, cluster.Ref) error { return nil }

// Kept looks into Blobs.
func (h Here) Kept(ctx context.Context, _ jobs.Lease, ref cluster.Ref) (int64, bool) {
	return h.Blobs.Has(ctx, ref)
}

// Replicated is Here for a machine whose results must also reach a second one before they count.
type Replicated struct {
	Here
	Replicate func(ctx context.Context, l jobs.Lease, ref cluster.Ref) error
}

// Keep returns when a second machine has the blob.
func (r Replicated) Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	return r.Replicate(ctx, l, ref)
}

// Carrier brings the files of one job to ComfyUI, and what it made to where that is kept.
type Carrier struct {
	Client   *client.Client
	Blobs    blob.Store
	Depot    Depot
	Lease    jobs.Lease
	Lost     time.Duration // how long to wait for a ComfyUI, or a machine that keeps files, that is away
	Backoff  time.Duration // the first pause before another try
	Stopping func() bool   // whether the job was cancelled
	Log      *slog.Logger
	Footage  Footage
	// Workspace holds the job's files. It is nil for an attached ComfyUI, whose files travel over HTTP.
	Workspace *workspace.Job
	// AwaitEarlierJobs returns when the worker's earlier jobs are over. Nil means that there are none.
	AwaitEarlierJobs func(context.Context) error
	// Enter enters stored files and returns the user's names in the same order.
	Enter func(ctx context.Context, out []files.NewOutput) ([]files.Place, error)
	// Attach is Enter for posters and proxies, which may outlast the job. With nil, Enter is used.
	Attach func(ctx context.Context, out []files.NewOutput) ([]files.Place, error)
	// SendSeries offers and records a workspace's files. It fails with errors.ErrUnsupported if
	// the workshop is too old for that, and Enter is then used instead.
	SendSeries func(ctx context.Context, batch []files.Series) ([]files.Delivery, error)
	JobInputs  []jobs.Input // of the job in Workspace
	ShotID     string       // the ID of its workflow

	delivery *delivery.Deliverer // see deliverer

	Placed  map[comfy.FileItem]Place // files brought home
	entered []files.NewOutput
	held    map[blob.Ref]blob.File // see hold
	keys    map[string]int         // items named so far

	ranking        ranking          // of the results that were offered to hold
	heldCount      map[priority]int // how many of them are held
	releaseFootage []func()         // called by LetGo
}

// BringThere uploads one file under a name, with patience for a ComfyUI that is
// away, and returns how the graph has to name it. done is what was uploaded over this
// connection, nil when that is not to be noted.
func (c *Carrier) BringThere(ctx context.Context, done map[string]string, in jobs.Input, folder, name string) (value string, err error) {
	err = c.retryInput(ctx, in, func() (err error) {
		value, err = c.Upload(ctx, done, in, folder, name)
		return err
	})
	return value, err
}

// retryInput repeats the transfer of one input until it succeeds or the job has to end.
func (c *Carrier) retryInput(ctx context.Context, in jobs.Input, transfer func() error) error {
	var patience time.Time // counted from the first failure: a large file may have been under way for long
	pause := outcome.NewPause(c.Backoff)
	for {
		err := transfer()
		if err == nil {
			return nil
		}
		if patience.IsZero() {
			patience = time.Now().Add(c.Lost)
		}
		var status *client.StatusError
		switch code := cluster.CodeOf(err); {
		case context.Cause(ctx) != nil:
			return context.Cause(ctx)
		case c.Stopping():
			return outcome.ErrStopped
		case outcome.OutOfSpace(err):
			return err
		case code == cluster.NotFound:
			return outcome.Refuse("input_missing", jobs.WhyInputMissing, in.Name)
		case errors.As(err, &status) && status.Status == http.StatusRequestEntityTooLarge:
			return outcome.Refuse("input_refused", jobs.WhyInputTooLarge, in.Name)
		case errors.As(err, &status) && status.Status < 500:
			return outcome.Refuse("input_refused", jobs.WhyInputRefused, in.Name, status.Status)
		case time.Now().After(patience):
			c.Log.Warn("could not transfer an input file to ComfyUI", "err", err)
			if code == cluster.Unavailable { // it may come back: the third try fails
				return outcome.GiveUp(true, jobs.WhyInputAway, in.Name)
			}
			return outcome.GiveUp(true, jobs.WhyInputsRefused)
		}
		pause.Wait(ctx)
	}
}

// Upload brings a file there unless done says that this connection has done so before.
func (c *Carrier) Upload(ctx context.Context, done map[string]string, in jobs.Input, folder, name string) (string, error) {
	if in.Size >= minFootage && folder != comfy.Held {
		return c.uploadFootage(ctx, done, in, folder, name)
	}
	key := folder + "/" + name
	if value, ok := done[key]; ok && folder != comfy.Held { // of those it keeps the newest only
		return value, nil
	}
	if err := c.Depot.Fetch(ctx, c.Lease, in.Ref); err != nil {
		return "", fmt.Errorf("input file download failed: %w", err)
	}
	file, err := c.Blobs.Open(ctx, in.Ref)
	if err != nil {
		return "", err
	}
	defer file.Close()
	value, err := sendInput(ctx, c.Client, folder, name, file)
	if err != nil {
		return "", err
	}
	if done != nil { // nil while the connection is being made anew: then all is brought once more
		done[key] = value
	}
	return value, nil
}

// slowestDisk is the lowest rate, in bytes per second, at which ComfyUI is expected to save an upload.
const slowestDisk = 10 << 20

// sendInput uploads content to ComfyUI's input folder and returns how a graph has to name it.
func sendInput(ctx context.Context, comfyUI *client.Client, folder, name string, content io.Reader) (string, error) {
	ctx, moving, end := whileMoving(ctx)
	defer end()
	got, err := comfyUI.Upload(ctx, comfy.Upload{Name: name, Subfolder: folder, Type: "input", Overwrite: true}, moving(content))
	if err != nil {
		return "", fmt.Errorf("input file upload failed: %w", err)
	}
	// The name is ComfyUI's word: it can be another than was asked for.
	return path.Join(strings.ReplaceAll(got.Subfolder, `\`, "/"), got.Filename), nil
}

// longestStill is how long a transfer may stand still: Python can be busy for
// tens of seconds.
const longestStill = 2 * time.Minute

// whileMoving ends a transfer when nothing has moved for too long. There is no
// limit on the whole: files may be large. After the last byte, the receiver also gets time to save them.
func whileMoving(ctx context.Context) (_ context.Context, moving func(io.Reader) io.Reader, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(longestStill, func() { cancel(errors.New("the transfer stalled")) })
	moving = func(r io.Reader) io.Reader {
		var total int64
		return readerFunc(func(p []byte) (int, error) {
			n, err := r.Read(p)
			total += int64(n)
			switch {
			case errors.Is(err, io.EOF):
				timer.Reset(longestStill + time.Duration(total/slowestDisk)*time.Second)
			case n > 0:
				timer.Reset(longestStill)
			}
			return n, err
		})
	}
	return ctx, moving, func() { timer.Stop(); cancel(nil) }
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Kept reports whether a result is where it was put, with patience likewise.
func (c *Carrier) Kept(ctx context.Context, ref cluster.Ref) bool {
	limit := time.Now().Add(c.Lost)
	pause := outcome.NewPause(c.Backoff)
	_, depot := c.direct()
	for {
		if _, ok := depot.Kept(ctx, c.Lease, ref); ok {
			return true
		}
		if _, local := depot.(Here); local || time.Now().After(limit) || !pause.Wait(ctx) {
			return false
		}
	}
}

// tries is how often a file is fetched before it counts as not to be had.
const tries = 4

// fetch keeps one file of ComfyUI's, with the user's names in it. What cannot be had is
// outcome.GivenUp: the job may do better another time. A name
// that ComfyUI's /view does not take is a client.StatusError.
func (c *Carrier) fetch(ctx context.Context, names *embedded.Names, item comfy.FileItem) (ref cluster.Ref, size int64, err error) {
	pause := outcome.NewPause(c.Backoff)
	for n := 1; ; n++ {
		err = c.awaitLocalSpace(ctx, func() (err error) {
			ref, size, err = c.fetchOnce(ctx, names, item)
			return err
		})
		var status *client.StatusError
		switch {
		case err == nil:
			return ref, size, nil
		case context.Cause(ctx) != nil:
			return "", 0, context.Cause(ctx)
		case errors.Is(err, outcome.ErrStopped), outcome.OutOfSpace(err), errors.As(err, &status) && status.Status == http.StatusBadRequest:
			return "", 0, err
		case n < tries:
			c.Log.Warn("could not download an output from ComfyUI; retrying", "try", n, "err", err)
			pause.Wait(ctx)
			continue
		case errors.As(err, &status) && status.NotFound():
			// It came out of ComfyUI's cache and its file is gone. Without the cache
			// the next attempt makes it anew.
			if err := c.Client.Free(ctx); err != nil {
				c.Log.Debug("could not clear ComfyUI's cache", "err", err)
			}
			return "", 0, outcome.GiveUp(true, jobs.WhyResultMissing)
		}
		c.Log.Warn("could not download an output from ComfyUI; giving up", "try", n, "err", err)
		return "", 0, outcome.GiveUp(true, jobs.WhyResultUnread)
	}
}

func (c *Carrier) fetchOnce(ctx context.Context, names *embedded.Names, item comfy.FileItem) (cluster.Ref, int64, error) {
	if names == nil {
		names = &embedded.Names{}
	}
	ctx, moving, end := whileMoving(ctx)
	defer end()
	body, size, err := c.Client.View(ctx, item)
	if err != nil {
		return "", 0, err
	}
	defer body.Close()
	raw := &counter{from: moving(body)}
	hint := size
	if strings.EqualFold(path.Ext(item.Filename), ".png") { // packed texts are unpacked
		hint = -1
	}
	ref, kept, err := c.Blobs.Put(ctx, names.Reader(raw), hint)
	switch {
	case err != nil:
		return "", 0, fmt.Errorf("could not store the file: %w", err)
	case size >= 0 && raw.n != size:
		return "", 0, fmt.Errorf("received %d of %d bytes: %w", raw.n, size, io.ErrUnexpectedEOF)
	}
	return ref, kept, nil
}

// counter counts what is read through it.
type counter struct {
	from io.Reader
	n    int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.n += int64(n)
	return n, err
}
