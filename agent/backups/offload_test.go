package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// mockBucket is a mock of R2 on loopback.
type mockBucket struct {
	*s3test.R2
	url       string
	downloads atomic.Int64 // of files
	refusing  atomic.Bool
}

const bucketKeyID = "the-key"

func serveBucket(t *testing.T, r2 *s3test.R2) *mockBucket {
	b := &mockBucket{R2: r2}
	r2.Inject(func(r *http.Request) s3test.Fault {
		if b.refusing.Load() || !strings.Contains(r.Header.Get("Authorization"), bucketKeyID) {
			return s3test.Unauthorized
		}
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/films/blobs/") {
			b.downloads.Add(1)
		}
		return s3test.NoFault
	})
	server := httptest.NewServer(r2)
	t.Cleanup(server.Close)
	b.url = server.URL + "/films"
	return b
}

func (b *mockBucket) spec() string { return "s3:" + b.url }

func objectOf(ref cluster.Ref) string { return fmt.Sprintf("blobs/%s/%s", ref[:2], ref) }

func settings(t *testing.T, stateDir, keyID string, specs ...string) *config.Config {
	cfg := &config.Config{StateDir: stateDir, Logger: slog.New(slog.DiscardHandler), KeepKeys: backup.Keys{ID: keyID, Secret: "secret"}}
	cfg.Given = config.Secret("COMFYUME_DEV=true\n" + "COMFYUME_BACKUP_TO=" + strings.Join(specs, ",") + "\n")
	for _, spec := range specs {
		target, err := backup.ParseTarget(spec, nil)
		checker(t)(err)
		cfg.BackupTo = append(cfg.BackupTo, target.With(cfg.KeepKeys))
	}
	return cfg
}

// server is a workshop with one participant, whose files are on its disk or offloaded.
type server struct {
	*Backups
	t      *testing.T
	check  func(error)
	key    backup.Key
	disk   *blob.Dir
	bucket *mockBucket
	others []status.Backup
}

func newServer(t *testing.T) *server {
	s := &server{t: t, check: checker(t), bucket: serveBucket(t, &s3test.R2{})}
	s.Backups, s.key = newBackups(t)
	var err error
	s.disk, err = blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1, Logger: s.log})
	s.check(err)
	s.core.Local, s.core.Propose = s.disk, logProposer{s.core.Log}
	s.core.Targets = func() []status.Backup { return s.others }
	s.core.Open = func(ctx context.Context, ref cluster.Ref) (blob.File, error) {
		if _, offloaded := s.core.Machine.Offloaded(ref); offloaded && !s.stores(ctx, ref) {
			return s.OpenOffloaded(ctx, ref)
		}
		return s.disk.Open(ctx, ref)
	}
	s.commit(&state.SetLevel{Level: state.Level})
	s.check(s.core.Log.NoteLevel(state.Level))
	s.commit(&people.Put{Name: "ann", Hash: "h"})
	s.restart(s.bucket.spec())
	s.check(s.initialise(Asked{}))
	return s
}

type logProposer struct{ log *consensus.Log }

func (p logProposer) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	raw, err := state.Encode(cmds[0], "", "")
	if err != nil {
		return cluster.Outcome{}, err
	}
	answers, index, err := p.log.Propose(ctx, raw)
	if err != nil {
		return cluster.Outcome{}, err
	}
	body, err := state.DecodeAnswer(answers[0])
	return cluster.Outcome{Index: index, Body: body}, err
}

func (s *server) commit(cmd cluster.Command) {
	s.t.Helper()
	s.check(cluster.Commit(s.t.Context(), s.core.Propose, cmd))
}

// restart forgets everything that is not on the disk, and takes new targets.
func (s *server) restart(specs ...string) {
	b, err := New(settings(s.t, s.cfg.StateDir, bucketKeyID, specs...), "n1", "n1", s.core)
	s.check(err)
	s.Backups = b
}

func (s *server) initialise(in Asked) error {
	_, err := Prepare(s.t.Context(), s.Backups, in)
	return err
}

func (s *server) backUp() error {
	_, err := Make(s.t.Context(), s.Backups, Asked{})
	return err
}

// upload adds a file whose content is its name.
func (s *server) upload(name string) cluster.Ref {
	ref, size, err := s.disk.Put(s.t.Context(), strings.NewReader(name), -1)
	s.check(err)
	s.commit(&files.Adopt{User: "ann", Files: []files.File{{Place: files.Place{Area: files.Input, Name: name}, Ref: ref, Size: size, Created: 1}}})
	return ref
}

func (s *server) offload(ref cluster.Ref) cluster.Ref {
	s.t.Helper()
	size, _ := s.disk.Has(s.t.Context(), ref)
	store, err := s.Offload(s.t.Context(), ref)
	s.check(err)
	s.commit(&state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: size, Store: store}}})
	s.check(s.disk.Remove(ref))
	return ref
}

// alert returns the health check's problem after an audit, or "".
func (s *server) alert() string {
	_, err := s.audit(s.t.Context(), 0)
	s.check(err)
	if _, err := OffloadedCheck(s.Backups).Do(s.t.Context()); err != nil {
		return err.Error()
	}
	return ""
}

func (s *server) expectAlert(parts ...string) {
	s.t.Helper()
	got := s.alert()
	if len(parts) == 0 && got != "" {
		s.t.Errorf("unexpected alert: %s", got)
	}
	for _, part := range parts {
		if !strings.Contains(got, part) {
			s.t.Errorf("the alert %q doesn't say %q", got, part)
		}
	}
}

func (s *server) expectContent(ref cluster.Ref, want string) {
	s.t.Helper()
	f, err := s.OpenOffloaded(s.t.Context(), ref)
	s.check(err)
	defer func() { _ = f.Close() }()
	if got, err := io.ReadAll(f); err != nil || string(got) != want {
		s.t.Errorf("read %q, want %q: %v", got, want, err)
	}
}

func expectRefusal(t *testing.T, err error, part string) {
	t.Helper()
	if cluster.CodeOf(err) != cluster.Conflict || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, want a refusal that says %q", err, part)
	}
}

func TestBackupsCountOffloadedFilesAsPresent(t *testing.T) {
	s := newServer(t)
	ref := s.offload(s.upload("a.mov"))
	s.restart(s.bucket.spec())
	before := s.bucket.downloads.Load()
	s.check(s.backUp())
	if last, n := s.places[0].last, s.bucket.downloads.Load()-before; last.Files != 1 || last.Missing != 0 || n != 0 {
		t.Errorf("backup %+v took %d downloads", last, n)
	}
	s.expectAlert()

	d, err := s.drill(t.Context(), s.places[0], s.key)
	if err != nil || !d.Proven() || d.Restored != 1 || s.stores(t.Context(), ref) {
		t.Errorf("drill: %v, %v", d, err)
	}
	v, m, err := findBackup(t.Context(), s.cfg, "")
	s.check(err)
	to := t.TempDir()
	_, err = v.Plain(t.Context(), m, m.Files, to)
	s.check(err)
	if got, err := os.ReadFile(filepath.Join(to, "ann", "input", "a.mov")); err != nil || string(got) != "a.mov" {
		t.Errorf("extracted %q: %v", got, err)
	}
	if _, err := s.Archive(t.Context(), []cluster.Ref{ref}, nil, s.key); err != nil {
		t.Errorf("archive: %v", err)
	}
	s.bucket.Corrupt(objectOf(ref))
	if d, err := s.drill(t.Context(), s.places[0], s.key); err != nil || d.Proven() {
		t.Errorf("drill with a corrupt file: %v, %v", d, err)
	}
}

func TestLostOffloadedFilesAreRepairedOrReported(t *testing.T) {
	s := newServer(t)
	vanished, corrupt := s.offload(s.upload("a.mov")), s.offload(s.upload("b.mov"))
	s.check(s.backUp())
	s.bucket.Remove(objectOf(vanished))
	s.bucket.Corrupt(objectOf(corrupt))

	f, err := s.OpenOffloaded(t.Context(), corrupt)
	s.check(err)
	if _, err := io.ReadAll(f); cluster.CodeOf(err) != cluster.Internal {
		t.Errorf("reading a corrupt file: %v", err)
	}
	s.check(f.Close())
	if s.expectAlert(); s.places[0].behind.IsZero() {
		t.Error("a reader's discovery did not ask for a backup")
	}
	s.turn(t.Context())
	s.expectAlert("2 files are missing or corrupt")
	before := s.bucket.downloads.Load()
	if s.turn(t.Context()); s.bucket.downloads.Load() != before {
		t.Error("the next backup downloaded the corrupt file again")
	}

	s.restart(s.bucket.spec())
	s.turn(t.Context())
	s.expectAlert("2 files are missing or corrupt")
	if kept := s.bucket.Keys(objectOf(corrupt)); len(kept) != 1 {
		t.Error("the corrupt only copy was removed")
	}

	for _, name := range []string{"a.mov", "b.mov"} {
		_, _, err := s.disk.Put(t.Context(), strings.NewReader(name), -1)
		s.check(err)
	}
	s.turn(t.Context())
	s.check(errors.Join(s.places[0].err, s.disk.Remove(vanished), s.disk.Remove(corrupt)))
	s.expectAlert()
	s.expectContent(vanished, "a.mov")
	s.expectContent(corrupt, "b.mov")
	if marks := s.bucket.Keys("damaged/"); len(marks) > 0 {
		t.Errorf("marks are left: %v", marks)
	}
}

func TestSecondTargetCopiesAndRepairsOffloadedFiles(t *testing.T) {
	s := newServer(t)
	ref := s.offload(s.upload("a.mov"))
	s.restart(s.bucket.spec(), "dir:"+t.TempDir())
	s.check(s.initialise(Asked{}))
	s.check(s.backUp())
	s.bucket.Corrupt(objectOf(ref))
	_, err := Verify(t.Context(), s.Backups, Asked{})
	s.check(err)
	s.check(s.backUp())
	s.restart(s.bucket.spec())
	s.expectContent(ref, "a.mov")
}

func TestDisconnectedBucketIsReportedAndNotReplaced(t *testing.T) {
	s := newServer(t)
	ref := s.offload(s.upload("a.mov"))
	s.offload(s.upload("b.mov"))
	s.expectAlert()
	s.check(s.initialise(Asked{NewKit: true})) // Files don't depend on the recovery key.
	s.expectContent(ref, "a.mov")

	s.bucket.refusing.Store(true)
	s.expectAlert() // An outage is not a disconnection.
	s.bucket.refusing.Store(false)

	s.restart()
	s.expectAlert("2 files can't be opened", s.bucket.url)
	other := serveBucket(t, &s3test.R2{})
	s.restart(other.spec())
	s.expectAlert("2 files can't be opened", s.bucket.url)
	expectRefusal(t, s.initialise(Asked{}), "--abandon-files=2")
	expectRefusal(t, s.initialise(Asked{AbandonFiles: 1}), "the only copy of 2 files")
	_, err := s.Offload(t.Context(), s.upload("c.mov"))
	expectRefusal(t, err, "2 files can't be opened")
	if written := other.Keys(""); len(written) > 0 {
		t.Errorf("written to the new bucket: %v", written)
	}

	s.others = []status.Backup{{Node: "n2", Place: s.bucket.url + "/"}}
	s.expectAlert()
	s.others = nil
	s.restart(s.bucket.spec())
	s.expectAlert()

	s.restart(other.spec())
	s.check(s.initialise(Asked{AbandonFiles: 2}))
	s.expectAlert()
	s.expectContent(s.offload(s.upload("d.mov")), "d.mov")
}

func TestFilesCanMoveToAnotherBucket(t *testing.T) {
	s := newServer(t)
	ref := s.offload(s.upload("a.mov"))
	first, err := s.StoreID(t.Context())
	s.check(err)
	other := serveBucket(t, &s3test.R2{})
	s.restart(other.spec(), s.bucket.spec())
	s.check(s.initialise(Asked{}))
	if id, err := s.StoreID(t.Context()); err != nil || id != first {
		t.Errorf("offloading moved to the new bucket at once: %v", err)
	}
	s.check(s.backUp())
	s.check(CheckTargets(t.Context(), settings(t, s.cfg.StateDir, bucketKeyID, other.spec()), 0))
	s.restart(other.spec())
	s.expectAlert()
	s.expectContent(ref, "a.mov")
	s.expectContent(s.offload(s.upload("b.mov")), "b.mov")
}

func TestNewSettingsMustReachTheOnlyCopies(t *testing.T) {
	s := newServer(t)
	try := func(abandon int, keyID string, specs ...string) error {
		return CheckTargets(t.Context(), settings(t, s.cfg.StateDir, keyID, specs...), abandon)
	}
	s.check(try(0, bucketKeyID))
	a := s.offload(s.upload("a.mov"))
	stale := serveBucket(t, s.bucket.Clone())
	b := s.offload(s.upload("b.mov"))
	s.expectAlert()

	expectRefusal(t, try(0, bucketKeyID), "the only copy of 2 files is in a backup bucket ("+s.bucket.url)
	expectRefusal(t, try(1, bucketKeyID, "dir:"+t.TempDir()), "--abandon-files=2")
	expectRefusal(t, try(0, bucketKeyID, stale.spec()), "the only copy of 1 file ")
	expectRefusal(t, try(0, "mistyped", s.bucket.spec()), "rejected the access keys")
	s.check(try(2, bucketKeyID))
	s.check(try(0, bucketKeyID+"-rotated", s.bucket.spec()))
	s.check(try(0, bucketKeyID, serveBucket(t, s.bucket.Clone()).spec()))
	s.bucket.refusing.Store(true)
	s.check(try(0, bucketKeyID, s.bucket.spec())) // Other settings can change during an outage.

	for ref, name := range map[cluster.Ref]string{a: "a.mov", b: "b.mov"} {
		if got, _, err := s.disk.Put(t.Context(), strings.NewReader(name), -1); err != nil || got != ref {
			t.Fatal(got, err)
		}
	}
	s.expectAlert()
	s.check(try(0, bucketKeyID))
}

func restoredRecords(t *testing.T, table []byte) (refs []cluster.Ref) {
	file := bytes.NewReader(table)
	im, err := consensus.ReadImage(file)
	checker(t)(err)
	body, err := ReadSnapshot(file, im)
	checker(t)(err)
	m := state.New(slog.New(slog.DiscardHandler))
	checker(t)(m.Restore(bytes.NewReader(body)))
	for _, f := range m.OffloadedFiles() {
		refs = append(refs, f.Ref)
	}
	return refs
}

func TestRestoreLeavesOffloadedFilesInTheBucket(t *testing.T) {
	s := newServer(t)
	early, late := s.offload(s.upload("early.mov")), s.upload("late.mov")
	s.upload("local.mov")
	s.check(s.backUp())
	s.offload(late)
	s.offload(s.upload("in no backup.mov"))

	moved := serveBucket(t, s.bucket.Clone())
	cfg := settings(t, t.TempDir(), bucketKeyID, moved.spec())
	out, err := PrepareRestore(t.Context(), cfg, s.key, "")
	s.check(err)
	table, err := os.ReadFile(filepath.Join(cfg.StateDir, bringTable))
	s.check(err)
	want := slices.Sorted(slices.Values([]cluster.Ref{early, late}))
	if got := restoredRecords(t, table); !slices.Equal(got, want) || out.Offloaded != 2 || out.Warning != "" || moved.downloads.Load() != 0 {
		t.Errorf("records %v, want %v; %+v; %d downloads", got, want, out, moved.downloads.Load())
	}
	env, err := os.ReadFile(out.Env)
	if text := string(env); err != nil || !strings.Contains(text, moved.url) || strings.Contains(text, s.bucket.url+"\n") || !strings.Contains(text, "COMFYUME_DEV=true") {
		t.Errorf("the restored settings don't lead to the copy: %s, %v", env, err)
	}

	moved.Remove(objectOf(early))
	out, err = PrepareRestore(t.Context(), settings(t, t.TempDir(), bucketKeyID, moved.spec()), s.key, "")
	if err != nil || !strings.Contains(out.Warning, "1 file was moved to the backup bucket but can't be found") {
		t.Errorf("from an incomplete copy: %+v, %v", out, err)
	}
}

func TestRollbackKeepsTheRecordsThatItNeeds(t *testing.T) {
	s := newServer(t)
	snapshot := func() []byte {
		var out bytes.Buffer
		s.check(s.core.Machine.Snapshot()(&out))
		return out.Bytes()
	}
	old := s.upload("old.mov")
	before := snapshot()
	s.offload(old)
	s.offload(s.upload("new.mov"))
	after, records, err := AddOffloaded(before, s.core.Machine.OffloadedFiles())
	s.check(err)
	m := state.New(s.log)
	s.check(m.Restore(bytes.NewReader(after)))
	if got := m.OffloadedFiles(); len(got) != 1 || got[0].Ref != old || !slices.Equal(got, records) {
		t.Errorf("records after the rollback: %v", got)
	}
}

func TestArchivedOffloadedFileStaysInTheBucket(t *testing.T) {
	s := newServer(t)
	offloaded, local := s.offload(s.upload("a.mov")), s.upload("b.mov")
	s.check(s.backUp())
	s.commit(&state.ForgetOffloaded{Files: s.core.Machine.OffloadedFiles()})
	s.check(s.disk.Remove(local))
	for ref, wantRecord := range map[cluster.Ref]bool{offloaded: true, local: false} {
		s.check(s.CopyFile(t.Context(), ref, s.disk))
		if _, recorded := s.core.Machine.Offloaded(ref); recorded != wantRecord || s.stores(t.Context(), ref) == wantRecord {
			t.Errorf("recorded: %t, want %t and a local copy otherwise", recorded, wantRecord)
		}
	}
}
