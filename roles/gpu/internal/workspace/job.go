package workspace

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
)

// areas are the folders of a workspace.
var areas = []string{"input", "output", "temp", "tmp", "models"}

// createWorkspace creates an empty workspace with some further folders.
func createWorkspace(dir string, o owner, folders []string) (tree, error) {
	t, err := createTree(dir, o)
	if err != nil {
		return tree{}, err
	}
	for _, list := range [][]string{areas, folders} {
		for _, name := range list {
			if err := t.mkdirAll(name); err != nil {
				return tree{}, errors.Join(err, t.Close())
			}
		}
	}
	return t, nil
}

// Job is the workspace of one attempt at a job. Add its files, call Plan, Begin and End in that
// order, collect its results and Close it. Files may be added concurrently.
type Job struct {
	host *Host
	run  *run
	id   string
	user cluster.User
	dir  string // where it is while it is not live
	tree tree   // follows the folder when it is renamed

	account   string // the user's saved folder, which changes when the username passes to someone else
	keys      cacheKeys
	packUse   packUse
	downloads []download   // on the shared volume when the job was planned
	models    sharedModels // when the job was planned; nil for the self-check
	usesShm   bool         // its prompt names /dev/shm
	selfCheck bool
	ending    sync.Mutex // held during End

	// Guarded by Host.mu.
	home    *home
	scratch scratch
	report  *report // nil until the hook has ended the job
	closed  bool

	filesMu sync.Mutex
	staged  []stagedFile
	known   map[string]stamp // files that were staged or have been opened for delivery
	opened  map[string]bool
}

// NewJob creates an empty workspace for the prompt that will be posted under this ID.
func (h *Host) NewJob(id string, user cluster.User) (*Job, error) {
	h.mu.Lock()
	r := h.run
	var folders []string
	if r != nil {
		folders = r.folders
	}
	h.mu.Unlock()
	if r == nil {
		return nil, ErrNotReady
	}
	j := &Job{host: h, run: r, id: id, user: user, dir: h.newPath("job"), known: map[string]stamp{}, opened: map[string]bool{}}
	var err error
	if j.tree, err = createWorkspace(j.dir, r.owner(), folders); err != nil {
		h.discard(j.dir)
		return nil, fmt.Errorf("could not create a workspace: %w", err)
	}
	return j, nil
}

// InputCache is the folder for the copies that LinkInput links to.
func (j *Job) InputCache() string { return j.host.InputCache() }

// Begin puts the job's workspace and its user's home in place. ComfyUI must be idle. After
// ErrNeedsRestart, the job has to be prepared again for the next process.
func (j *Job) Begin(ctx context.Context) error {
	h := j.host
	if err := h.endMounted(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrStuck, err)
	}
	if err := j.checkLinkedInputs(); err != nil {
		return err
	}
	home, err := h.homeOf(j.run, j.user, j.account)
	if err != nil {
		return err
	}
	j.checksumNamesakes() // Another job may have begun since Plan.
	request, err := j.mount(home)
	if err != nil {
		return err
	}
	return h.callBegin(ctx, request)
}

func (j *Job) mount(home *home) (beginRequest, error) {
	h := j.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.run != j.run || !j.run.checked && !j.selfCheck {
		return beginRequest{}, ErrNotReady
	}
	if !j.selfCheck {
		if err := j.run.exposure.admit(j, h.Strict()); err != nil {
			return beginRequest{}, err
		}
	}
	t, err := openTree(home.dir, j.run.owner())
	if err != nil {
		delete(j.run.homes, j.user) // The user's last job removed it; their next attempt gets a new one.
		return beginRequest{}, err
	}
	if j.models != nil {
		home.models = h.linkSharedModels(t, home.models, j.models)
	}
	h.downloads.linkInto(t, append(h.downloads.list(false), j.downloads...), home.linked)
	if err := t.Close(); err != nil {
		return beginRequest{}, err
	}
	j.home, j.scratch, h.mounted = home, newScratch(j.run.UID, scratchFolders(j.run.Launch, true)), j
	if err := h.swap(h.idleJob(), h.idleHome(), j.dir, home.dir); err != nil {
		return beginRequest{}, fmt.Errorf("could not activate the job's workspace: %w", err)
	}
	keys, other := j.keys.forUser(home.cacheKey)
	return beginRequest{
		ID: j.id, Dir: h.JobDir(), Keys: keys, Other: other, NoFiles: keyWithoutFiles(home.cacheKey), SelfCheck: j.selfCheck, ClearCaches: h.CacheFault() != "",
	}, nil
}

var errStillRunning = errors.New("one of the job's nodes kept running after it was cancelled")

// End kills what the job left running and puts the idle workspace back. It fails while ComfyUI is
// still running the job, and may be called again. If a node outlives the job, only a restart helps.
func (j *Job) End(ctx context.Context) error {
	j.ending.Lock()
	defer j.ending.Unlock()
	h := j.host
	h.mu.Lock()
	mounted, ended, process, helpers := h.mounted == j, j.report, j.run.process, j.run.helpers
	h.mu.Unlock()
	if !mounted {
		return nil
	}
	if ended == nil {
		r, err := h.callEnd(ctx, j.id)
		if err != nil {
			return err
		}
		h.mu.Lock()
		j.report, ended = &r, &r
		h.mu.Unlock()
		h.framesUnlimited.Store(r.FramesUnlimited)
	}
	if ended.StillRunning {
		return errStillRunning
	}
	if err := process.EndChildren(ctx, helpers); err != nil {
		return fmt.Errorf("could not stop the job's child processes: %w", err)
	}
	return j.unmount()
}

func (j *Job) unmount() error {
	h := j.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mounted != j {
		return nil
	}
	j.cleanScratch()
	j.run.exposure.noteReplaced(j)
	if err := h.swap(j.dir, j.home.dir, h.idleJob(), h.idleHome()); err != nil {
		return fmt.Errorf("could not deactivate the job's workspace: %w", err)
	}
	h.mounted, j.home.used = nil, time.Now()
	if j.report.Prompts > 1 { // Its nodes keep state between prompts, so a repeat must not find them in the cache.
		j.home.cacheKey = rand.Text()
	}
	h.downloads.keep(j.home.dir, j.run.owner(), j.report.Downloads, func(folder string) bool {
		_, err := os.Lstat(filepath.Join(j.run.template, folder))
		return err == nil
	})
	if j.closed {
		h.discard(j.dir)
	}
	return nil
}

// sharedMemoryMarker is the file that the hook creates when a node is given a path in /dev/shm.
const sharedMemoryMarker = "tmp/.comfyume-shm"

// cleanScratch deletes what the mounted job left in shared folders. If other programs run as
// ComfyUI's user, it does so only after a job that named /dev/shm. The caller holds Host.mu.
func (j *Job) cleanScratch() {
	_, err := os.Lstat(filepath.Join(j.host.JobDir(), sharedMemoryMarker))
	if j.run.ExclusiveUser || j.usesShm || err == nil {
		j.scratch.removeLeftovers(j.host.cfg.Logger)
	}
}

// endMounted ends a job whose own End failed.
func (h *Host) endMounted(ctx context.Context) error {
	h.mu.Lock()
	j := h.mounted
	h.mu.Unlock()
	if j == nil {
		return nil
	}
	return j.End(ctx)
}

// History returns ComfyUI's history entry for a job that has ended, or nil if it has none.
func (j *Job) History() *comfy.HistoryEntry {
	j.host.mu.Lock()
	defer j.host.mu.Unlock()
	if j.report == nil {
		return nil
	}
	return j.report.History
}

// Close deletes the workspace. If it is still in place, it is deleted as soon as it has been ended.
func (j *Job) Close() {
	h := j.host
	h.mu.Lock()
	j.closed = true
	mounted := h.mounted == j
	h.mu.Unlock()
	_ = j.tree.Close() // Nothing is buffered.
	if !mounted {
		h.discard(j.dir)
	}
	h.expireHomes(j.run, time.Now().Add(-homeLifetime))
}
