package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/agent/internal/manual"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
)

// Backup is one row of BackupList.
type Backup struct {
	Name    string    `json:"name"`
	Place   string    `json:"place"`
	Node    string    `json:"node"`
	Made    time.Time `json:"made"`
	Files   int       `json:"files"`
	Bytes   int64     `json:"bytes"`
	Missing int       `json:"missing"`        // files that were not to be had
	Lost    []string  `json:"lost,omitempty"` // paths of the files that were already lost
	// OtherCopy marks the last backup of another copy of the workshop, until its work is recovered or dismissed.
	OtherCopy bool `json:"other_copy,omitempty"`
}

// BackupList answers GET /api/backup.
type BackupList struct {
	Schema  int      `json:"schema_version"`
	Places  []string `json:"places"`
	Backups []Backup `json:"backups"` // of each place the newest first
	Problem string   `json:"problem,omitempty"`
}

// BackupStates answers GET /api/backup/status.
type BackupStates struct {
	Schema int             `json:"schema_version"`
	Places []status.Backup `json:"places"`
	Drills []string        `json:"drills"` // the last of each place that had one, in a line
}

// BackupInit answers POST /api/backup/init.
type BackupInit struct {
	Schema int      `json:"schema_version"`
	Places []string `json:"places"`
	// Kit is the recovery kit if a new key was made: the only time that it is shown.
	Kit     string `json:"kit,omitempty"`
	Problem string `json:"problem,omitempty"` // of places that could not be prepared
}

// BackupCheck answers POST /api/backup/verify.
type BackupCheck struct {
	Backup  Backup        `json:"backup"`
	Damaged []cluster.Ref `json:"damaged"`
}

func rowOf(h backup.Head, place string) Backup {
	return Backup{Name: h.Name, Place: place, Node: h.Node, Made: h.Made, Files: h.Files, Bytes: h.Bytes, Missing: h.Missing, Lost: h.Lost}
}

// Asked is what a backup command asks.
type Asked struct {
	Name    string `json:"name,omitempty"`
	Place   string `json:"place,omitempty"` // part of its name; "" = the first
	Key     string `json:"key,omitempty"`   // of the recovery kit
	NewKit  bool   `json:"new_kit,omitempty"`
	Confirm bool   `json:"confirm,omitempty"`

	// AbandonFiles confirms the number of files that are given up with a disconnected bucket.
	AbandonFiles int `json:"abandon_files,omitempty"`

	User cluster.User `json:"user,omitempty"`
	Path string       `json:"path,omitempty"`
}

// place finds the place that is meant.
func (b *Backups) place(name string) (*backupPlace, error) {
	for _, p := range b.places {
		if strings.Contains(p.vault.Place(), name) {
			return p, nil
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "this machine has no backup target matching %q: %s", name, cure.BackupPlaces.Say())
}

func (b *Backups) placeNames() (out []string) {
	for _, p := range b.places {
		out = append(out, p.vault.Place())
	}
	return out
}

// List answers with the backups of all places. It fails only if there are none to show and a
// place could not be read.
func List(ctx context.Context, b *Backups, _ Asked) (any, error) {
	out := BackupList{Schema: 2, Places: b.placeNames(), Backups: []Backup{}}
	var problems []error
	for _, p := range b.places {
		all, err := p.vault.List(ctx)
		problems = append(problems, err)
		histories := b.histories()
		_, others := splitHistories(all, histories, b.core.Log.Lineage())
		for _, h := range all {
			row := rowOf(h, p.vault.Place())
			row.OtherCopy = slices.ContainsFunc(others, func(other backup.Head) bool { return other.Name == h.Name && !IsSettled(histories, other) })
			out.Backups = append(out.Backups, row)
		}
	}
	out.Problem = messages(problems)
	if out.Problem != "" && len(out.Backups) == 0 {
		return nil, cluster.Errorf(cluster.Unavailable, "%s", out.Problem)
	}
	return out, nil
}

// Status answers with what is known of each place, without asking one, and the last drill there.
func Status(_ context.Context, b *Backups, _ Asked) (any, error) {
	out := BackupStates{Schema: 1, Places: b.States(), Drills: []string{}}
	for _, p := range b.places {
		p.mu.Lock()
		if p.drill != nil {
			out.Drills = append(out.Drills, p.drill.String())
		}
		p.mu.Unlock()
	}
	return out, nil
}

// Prepare makes the places those of this workshop, all under one lock. The key
// of a new lock is shown once and kept nowhere.
func Prepare(ctx context.Context, b *Backups, in Asked) (any, error) {
	if err := b.refuseStranded(ctx, in.AbandonFiles); err != nil {
		return nil, err
	}
	return b.initialise(ctx, in.NewKit)
}

func (b *Backups) initialise(ctx context.Context, newKit bool) (BackupInit, error) {
	if b.core.Log.Lineage().Cluster == "" { // The target would be prepared for no workshop, and refuse every backup.
		return BackupInit{}, cluster.Errorf(cluster.Unavailable, "this machine hasn't joined the workshop yet; try again when it has")
	}
	lock, err := readOwn(b.cfg.StateDir, lockFile)
	if err != nil {
		return BackupInit{}, err
	}
	for _, p := range b.places {
		if lock != "" || newKit {
			break
		}
		lock, _ = p.vault.Lock(ctx) // of another machine of this workshop; what is wrong with the place is said below
	}
	var key backup.Key
	if lock == "" || newKit {
		if key, err = backup.NewKey(); err != nil {
			return BackupInit{}, fmt.Errorf("could not generate a recovery key: %w", err)
		}
		lock = key.Lock()
	}
	var failed []error
	for _, p := range b.places {
		failed = append(failed, b.prepare(ctx, p, lock, newKit))
	}
	if text := messages(failed); text != "" && (len(b.places) == 1 || !slices.Contains(failed, nil)) {
		return BackupInit{}, cluster.Errorf(cluster.CodeOf(errors.Join(failed...)), "%s", text)
	}
	b.lock.Store(&lock)
	// A key that was made is shown whatever else goes wrong: it is kept nowhere.
	kept := folder.Write(filepath.Join(b.cfg.StateDir, lockFile), []byte(lock+"\n"))
	if kept == nil && b.manager != nil && !key.IsZero() {
		kept = b.manager.recordKit(ctx, b, lock)
	}
	b.change()
	out := BackupInit{Schema: 1, Places: []string{}, Problem: messages(append(slices.Clone(failed), kept))}
	for i, p := range b.places {
		if failed[i] == nil {
			out.Places = append(out.Places, p.vault.Place())
			if p.hasBackup() && p.lastTryFailed() {
				b.retryNow()
			}
		}
	}
	if !key.IsZero() {
		out.Kit = recoveryKit(b.kitConfig(), key, b.node)
	}
	return out, nil
}

// kitConfig returns the settings for a new kit. Access keys that were entered on the Connections
// page are only in a kit that is downloaded from there.
func (b *Backups) kitConfig() *config.Config {
	cfg := *b.cfg
	if b.manager != nil && !b.kitHasKeys {
		cfg.KeepKeys.ID, cfg.KeepKeys.Secret = "", ""
	}
	return &cfg
}

// prepare makes one place ours.
func (b *Backups) prepare(ctx context.Context, p *backupPlace, lock string, again bool) error {
	if again { // no key is lost half-way: the place has the new lock or keeps the old one
		if err := p.vault.Relock(ctx, lock); err != nil && cluster.CodeOf(err) != cluster.NotFound {
			return err
		}
	}
	got, err := p.vault.Prepare(ctx, string(b.core.Log.Lineage().Cluster), lock)
	if err == nil && got != lock {
		err = cluster.Errorf(cluster.Conflict, "%s is encrypted with a different key from the other backup targets; %s", p.vault.Place(), cure.BackupNewKit.Say())
	}
	return err
}

// recoveryKit is an env file with all that a restore on an empty machine needs.
func recoveryKit(cfg *config.Config, key backup.Key, node string) string {
	var s strings.Builder
	fmt.Fprintf(&s, "# ComfyuME recovery kit, created on %s at %s by version %s.\n", node, time.Now().UTC().Format(time.RFC3339), cfg.Version)
	s.WriteString("# Do not store this file on a workshop machine. Anyone who has it can read all the backups.\n")
	for line := range strings.Lines("\n" + manual.LostServerSteps()) {
		s.WriteString(strings.TrimSpace("# "+line) + "\n")
	}
	s.WriteString("#\n# The pages named above are in deploy/guide in ComfyuME's source, or run: comfyume-agent help PAGE\n")
	s.WriteString("# To restore without the installer: comfyume-agent backup restore --env-file=THIS-FILE\n")
	if cfg.KeepKeys.ID == "" && slices.ContainsFunc(cfg.BackupTo, backup.Target.Bucket) {
		s.WriteString("# Before restoring, add lines for the bucket's R2_ACCESS_KEY_ID and R2_SECRET_ACCESS_KEY.\n")
	}
	s.WriteString("RECOVERY_KIT_FORMAT=1\n") // without the COMFYUME_ prefix, so that earlier releases ignore it
	fmt.Fprintf(&s, "%sCOMFYUME_RECOVERY_KEY=%s\n%s", targetsLine(cfg), envfile.Quoted(key.Text()), accessLines(cfg))
	return s.String()
}

// Make backs up to every place now, and fails if one of them failed.
func Make(ctx context.Context, b *Backups, _ Asked) (any, error) {
	var out []Backup
	var failed []error
	for _, p := range b.places { // one that is away takes nothing from the others
		p.repairs.reset()
		m, err := b.make(ctx, p)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		out = append(out, rowOf(m.Head(), p.vault.Place()))
	}
	if len(failed) == 1 {
		return nil, failed[0]
	}
	if len(failed) > 1 {
		return nil, cluster.Errorf(cluster.Unavailable, "%s", messages(failed))
	}
	return out, nil
}

// Verify reads a whole backup again and answers with what is damaged.
func Verify(ctx context.Context, b *Backups, in Asked) (any, error) {
	p, err := b.place(in.Place)
	if err != nil {
		return nil, err
	}
	return b.verify(ctx, p, in.Name)
}

func (b *Backups) verify(ctx context.Context, p *backupPlace, name string) (any, error) {
	m, err := p.vault.Find(ctx, b.ownName(ctx, p, name))
	if err != nil {
		return nil, err
	}
	bad, err := p.vault.Verify(ctx, m)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	p.damaged, p.verifyErr = len(bad), nil
	p.mu.Unlock()
	return BackupCheck{Backup: rowOf(m.Head(), p.vault.Place()), Damaged: append([]cluster.Ref{}, bad...)}, nil
}

// keyOf is the key that came with a request, or that of the settings.
func (b *Backups) keyOf(in Asked) (backup.Key, error) {
	text := in.Key
	if text == "" {
		text = string(b.cfg.RecoveryKey)
	}
	if text == "" {
		return backup.Key{}, cluster.Errorf(cluster.Forbidden, "the recovery key is required; pass the recovery kit with --env-file=KIT")
	}
	return backup.ParseKey(text)
}

// Prove restores from a place on trial, with the key that a restore would need: a drill.
func Prove(ctx context.Context, b *Backups, in Asked) (any, error) {
	p, err := b.place(in.Place)
	if err != nil {
		return nil, err
	}
	key, err := b.keyOf(in)
	if err != nil {
		return nil, err
	}
	return b.drill(ctx, p, key)
}

// Restore puts the table back to a backup's. Files come from there, as they
// are asked for and by and by.
func (b *Backups) Restore(ctx context.Context, in Asked, back func(ctx context.Context, table io.Reader, confirmed bool) (string, error)) (any, error) {
	p, err := b.place(in.Place)
	if err != nil {
		return nil, err
	}
	m, err := p.vault.Find(ctx, b.ownName(ctx, p, in.Name))
	if err != nil {
		return nil, err
	}
	key, err := b.keyOf(in)
	if err != nil {
		return nil, err
	}
	table, _, warning, err := openForRestore(ctx, b.cfg, p.vault, m, key, b.core.Machine.Course().Archives)
	if err != nil {
		return nil, err
	}
	text, err := back(ctx, bytes.NewReader(table), in.Confirm)
	if err != nil {
		return nil, err
	}
	if warning != "" {
		text += " " + warning
	}
	if in.Confirm { // this workshop goes on with that one's backups
		if _, err = p.vault.Prepare(ctx, string(b.core.Log.Lineage().Cluster), key.Lock()); err == nil && b.manager == nil {
			b.lock.Store(new(key.Lock()))
			err = folder.Write(filepath.Join(b.cfg.StateDir, lockFile), []byte(key.Lock()+"\n"))
		}
	}
	return struct {
		Text string `json:"text"`
	}{fmt.Sprintf("Backup %s: %s", m.Name, text)}, err
}
