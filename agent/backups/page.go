package backups

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/ui"
)

// Operations returns those of the dashboard's Backups card.
func (m *Manager) Operations() api.Table {
	return api.Table{
		api.Op("backups.get", "GET /api/backups", api.Services, api.JSON(m.describe), "Get the recovery kit's state, and the progress of a backup or test restore."),
		api.Op("backups.create-kit", "POST /api/backups/kit", api.Services, api.JSON(m.createKit),
			"Create a recovery kit. A later one needs replace and secret.", &state.PutConnection{}),
		api.Op("backups.start", "POST /api/backups/run", api.Services, api.JSON(m.backUpNow), "Start a backup."),
		api.Op("backups.test-restore", "POST /api/backups/drill", api.Services, api.JSON(m.startDrill), "Start a test restore with a recovery kit."),
	}
}

// Room returns the routes of the dashboard's Backups card.
func (m *Manager) Room() ui.Room { return m.Operations().Room() }

// pageState holds what the card needs beyond the dashboard's view.
type pageState struct {
	Active      bool  `json:"active"`       // this server has a target in use
	NeedsKit    bool  `json:"needs_kit"`    // the page's target is waiting for its first kit
	NeedsSecret bool  `json:"needs_secret"` // a kit requires the bucket's secret
	KitMade     int64 `json:"kit_made"`     // 0 unless the page's target has a kit whose record is readable
	KitOutdated bool  `json:"kit_outdated"` // it may lack the current address or access keys

	Backup taskState `json:"backup"`
	Drill  taskState `json:"drill"`
}

func (m *Manager) describe(context.Context, struct{}) (pageState, error) {
	s, err := m.session()
	if err != nil {
		return pageState{}, err
	}
	out := pageState{Active: len(s.places) > 0, Backup: m.backingUp.get(s.Backups), Drill: m.drilling.get(s.Backups)}
	if target, keys, ok := m.storedTarget(); ok {
		kit := m.storedKit()
		out.NeedsSecret, out.NeedsKit = kit.needsSecret(keys), kit.spec != target.Spec && s.setup.spec != target.Spec
		if !out.NeedsKit {
			out.KitMade, out.KitOutdated = kit.made, kit.spec != target.Spec || kit.secret != secretDigest(keys.Secret)
		}
	}
	return out, nil
}

// activeSession returns the current session if it has a target.
func (m *Manager) activeSession() (*session, error) {
	s, err := m.session()
	if err == nil && len(s.places) == 0 {
		err = cluster.Errorf(cluster.Conflict, "Backups aren't set up on this server. Connect a bucket or folder, then download the recovery kit.")
	}
	return s, err
}

func (m *Manager) backUpNow(ctx context.Context, _ struct{}) (pageState, error) {
	s, err := m.activeSession()
	if err == nil {
		err = m.backingUp.start(s, func(ctx context.Context) (string, error) {
			if _, err := Make(ctx, s.Backups, Asked{}); err != nil {
				return "", backupError{err}
			}
			return strings.TrimSpace("Backup complete. " + s.places[0].describeLost()), nil
		})
	}
	if err != nil {
		return pageState{}, err
	}
	return m.describe(ctx, struct{}{})
}

type drillRequest struct {
	Kit []byte `json:"kit"` // the file's bytes, which are only held in memory
}

func (m *Manager) startDrill(ctx context.Context, in drillRequest) (pageState, error) {
	s, err := m.activeSession()
	if err != nil {
		return pageState{}, err
	}
	key, err := s.readKit(ctx, in.Kit)
	if err == nil {
		err = m.drilling.start(s, func(ctx context.Context) (string, error) { return s.backUpAndDrill(ctx, key, m.drilling.progress) })
	}
	if err != nil {
		return pageState{}, err
	}
	return m.describe(ctx, struct{}{})
}

// backUpAndDrill backs up first, because the latest backup may be one for the previous kit.
func (b *Backups) backUpAndDrill(ctx context.Context, key backup.Key, progress func(done, total int)) (string, error) {
	files, lost := 0, ""
	for _, p := range b.places {
		if made, err := b.make(ctx, p); made == nil {
			return "", backupError{err}
		}
		d, err := b.drillWithProgress(ctx, p, key, progress)
		switch {
		case err != nil:
			return "", err
		case d.Restored < d.Files:
			if _, err := b.verify(ctx, p, ""); err != nil { // marks them, so that the next backup replaces them
				return "", err
			}
			return "", cluster.Errorf(cluster.Conflict, "%d of %s in the backup couldn't be restored. Test again, which replaces them first.", d.Files-d.Restored, english.Plural(d.Files, "file", ""))
		case !d.Proven():
			return "", cluster.Errorf(cluster.Conflict, "%s", drillProblem(d))
		}
		files, lost = d.Files, d.Lost
	}
	return strings.TrimSpace("Your recovery kit works. The workshop's data and " + english.Plural(files, "file", "") + " were read back and verified. " + lost), nil
}

// drillProblem describes a drill that failed.
func drillProblem(d *backup.Drill) string {
	if files := (backup.Drill{Identity: d.Identity}); files.Proven() {
		return english.Plural(d.Mismatched, "file is", "files are") + " missing or corrupt"
	}
	return "the workshop's data or the server's identity couldn't be restored (" + d.Identity + ")"
}

// task is work that the page starts and then follows. It outlives the request, but not the session.
type task struct {
	mu    sync.Mutex
	state taskState

	ended        time.Time
	backupFailed bool      // it failed while backing up, not while restoring
	latest       time.Time // of the newest backup when it ended
}

// backupError marks a task's failure as one that a later backup resolves. Any other needs a later drill.
type backupError struct{ error }

func (e backupError) Unwrap() error { return e.error }

type taskState struct {
	Running bool   `json:"running"`
	Done    int    `json:"done"`
	Total   int    `json:"total"`
	Message string `json:"message"` // the last result
	Failed  bool   `json:"failed"`
}

var errSettingsChanged = cluster.Errorf(cluster.Conflict, "It was interrupted, because the backup settings changed. Try again.")

func (t *task) start(s *session, work func(context.Context) (string, error)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Running {
		return cluster.Errorf(cluster.Conflict, "This is already running. Wait for it to finish.")
	}
	run := func(ctx context.Context) {
		message, err := work(ctx)
		_, backupFailed := errors.AsType[backupError](err)
		latest, _ := s.latestBackup()
		if err != nil && ctx.Err() != nil {
			err = errSettingsChanged
		}
		if err != nil {
			message = life.Sentence(err)
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.state = taskState{Message: message, Failed: err != nil}
		t.ended, t.backupFailed, t.latest = time.Now(), backupFailed, latest
	}
	select {
	case s.tasks <- run:
		t.state = taskState{Running: true}
		return nil
	case <-s.stopping:
		return errSettingsChanged
	}
}

func (t *task) progress(done, total int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state.Done, t.state.Total = done, total
}

// get returns the task's state, without a failure that later work has resolved. That work may have
// come from the schedule, the command line, the other task or another server.
func (t *task) get(b *Backups) taskState {
	t.mu.Lock()
	defer t.mu.Unlock()
	latest, complete := b.latestBackup()
	if t.state.Failed && (t.backupFailed && complete && latest.After(t.latest) || !t.backupFailed && b.provenSince(t.ended)) {
		t.state = taskState{}
	}
	return t.state
}

// latestBackup returns the newest backup's time, and whether the last one succeeded in every target.
func (b *Backups) latestBackup() (made time.Time, complete bool) {
	complete = true
	for _, p := range b.places {
		p.mu.Lock()
		if p.last != nil && p.last.Made.After(made) {
			made = p.last.Made
		}
		complete = complete && p.err == nil && p.last != nil && p.last.Missing == 0
		p.mu.Unlock()
	}
	return made, complete
}

// provenSince reports whether every target has passed a drill since then.
func (b *Backups) provenSince(then time.Time) bool {
	return len(b.places) > 0 && !slices.ContainsFunc(b.places, func(p *backupPlace) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.drill == nil || !p.drill.Proven() || !p.drill.Made.After(then)
	})
}

// forget clears the last result.
func (t *task) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.state.Message, t.state.Failed = "", false
}

// forgetSuccess clears a result that only held for the previous settings.
func (t *task) forgetSuccess() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.state.Failed {
		t.state.Message = ""
	}
}
