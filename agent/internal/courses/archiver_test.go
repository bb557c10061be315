package courses

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/gateway/shared"
)

func TestTwoCoursesInARow(t *testing.T) {
	t.Parallel()
	w := open(t)
	const ann, bob, dropout, staff = "user001", "user002", "user003", "instructor"

	// The first course. Whatever contains FIRST must go, and whatever contains STAYS must stay.
	w.must(w.api.Edit(w.ctx, Changes{Title: new("Summer school")}))
	w.enrol(ann, "FIRST-ann")
	w.enrol(bob, "FIRST-bob")
	w.enrol(dropout, "FIRST-dropout")
	w.enrol(staff, "STAYS-staff")
	model := func(name string, wanted int64) *catalogue.Put {
		return &catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: name + ".safetensors"}, AskedBy: ann, Wanted: wanted}}
	}
	clip := w.rowsOf(ann).Files[1]
	w.do(
		&people.Remove{Name: dropout}, submit(ann, "FIRST-waiting"), &dailies.Ask{Wish: dailies.Wish{Job: *submit(ann, "FIRST-overnight")}},
		&classroom.HandOut{Handout: classroom.Handout{Name: "FIRST", Data: []byte("{}"), Size: 2}}, &classroom.SetLesson{Name: "FIRST"},
		&classroom.Say{Text: "FIRST"}, &classroom.RaiseHand{User: ann, Text: "FIRST"}, &classroom.SetLooks{}, &classroom.AllowLook{User: ann, Until: 1 << 50},
		&sharing.Put{Owner: ann, Take: "t", File: files.Picked{Place: clip.Place, Ref: clip.Ref}, Title: "FIRST", To: sharing.Audience{Class: true}},
		&sharing.AddComment{Share: 1, Author: sharing.Participant(bob), Text: "FIRST"}, &sharing.SetPlaylist{Shares: []int64{1}},
		&state.SetPause{Scope: state.PauseUser(ann), Why: "FIRST"}, &state.SetQuota{Quota: state.Quota{User: ann, Queued: 1}}, &state.SetBoost{User: ann, Until: 1 << 50},
		&operations.SetBudget{Budget: operations.Budget{Amount: 50e6, Currency: "EUR", From: 1}},
		&operations.Meter{Rentals: []operations.Rental{{Node: "gpu", Name: "STAYS-rental", From: 1, Until: 3_600_001, Price: jobs.Price{Hour: 1e6, Currency: "EUR"}}}},
		model("FIRST-request", 0), model("STAYS-model", 1), &state.SetOption{Key: "domain", Value: "STAYS-setting"}, &state.SetQuota{Quota: state.Quota{Queued: 9}},
		&operations.SetSoftware{Software: operations.Software{Packs: []operations.Pack{{Pin: operations.Pin{Name: "STAYS-pack"}, AskedBy: []cluster.User{ann}}}}},
		&classroom.SetFolder{Folder: classroom.Folder{Node: "n1", Templates: []classroom.Template{{Name: "STAYS-template.json", Ref: w.put("{}"), Size: 2}}}},
		&state.PutNode{Node: state.Node{Member: cluster.Member{ID: "gpu", Name: "STAYS-machine", Roles: []cluster.Role{cluster.GPU}}}},
	)
	w.failJob(ann, "FIRST-failed")
	w.failJob(ann, "FIRST-deleted")
	w.do(&jobs.Forget{User: ann, IDs: []string{"FIRST-deleted"}})
	annsWork, staffsWork := w.rowsOf(ann), w.rowsOf(staff)

	w.must(w.api.End(w.ctx, Ending{LastDay: "tomorrow"}))
	if w.check(w.work()); !w.hasAccount(ann) {
		t.Fatal("archived before the last day of download access")
	}
	annsHistory := w.historyPanels(ann)
	for route, want := range map[string]string{
		"/history": "FIRST-ann_00001_.mp4", "/api/jobs": "FIRST-ann_00001_.mp4", "/api/jobs/FIRST-ann": "FIRST-ann graph", "/api/jobs/FIRST-failed": "FIRST-failed graph",
	} {
		if !strings.Contains(annsHistory[route], want) {
			t.Fatalf("before archiving, %s lacks %q: %s", route, want, annsHistory[route])
		}
	}
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	w.check(w.work())

	info := w.info()
	if info.Title != "" || info.Ended != 0 || len(info.Archived) != 1 || info.Archived[0].Title != "Summer school" || len(info.Archived[0].People) != 3 {
		t.Fatalf("after archiving: %+v", info)
	}
	tables := w.snapshot()
	if i := bytes.Index(tables, []byte("FIRST")); i >= 0 {
		t.Errorf("the first course is still in the tables: %q", tables[max(0, i-40):i+20])
	}
	if n := bytes.Count(tables, []byte(ann)); n != 3 {
		t.Errorf("%s is named %d times; want only the reserved username, and the archive's username and display name", ann, n)
	}
	for _, kept := range []string{"rental", "model", "setting", "pack", "template", "machine"} {
		if !bytes.Contains(tables, []byte("STAYS-"+kept)) {
			t.Errorf("the %s is gone", kept)
		}
	}
	ledger := w.machine.Operations().Ledger
	if !reflect.DeepEqual(w.rowsOf(staff), staffsWork) || ledger.Budget.Amount != 50e6 || ledger.Used() != 0 || w.machine.Settings().Quota(ann).Queued != 9 {
		t.Errorf("the instructor's work, the budget or the default quota is wrong: %+v", ledger)
	}
	w.machine.Classroom(func(c *classroom.Table) {
		if c.Told() != 0 {
			t.Error("the next class hasn't been told that workspaces can be viewed")
		}
	})

	// The second course uses a username again, and is archived too.
	w.do(&people.Put{Name: ann, Hash: "new"})
	if rows := w.rowsOf(ann); !reflect.DeepEqual(rows, course.Work{}) {
		t.Errorf("the new %s has %+v", ann, rows)
	}
	w.enrol(ann, "SECOND-ann")
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	w.check(w.work())

	// A year into the third, old backups have been thinned out and the server's files cleaned up.
	w.enrol(ann, "THIRD-ann")
	_, err := backups.Make(w.ctx, w.archiver.Backups, backups.Asked{})
	w.check(err)
	vault, err := backup.New(backup.Config{Target: w.config.BackupTo[0], Logger: quiet})
	w.check(err)
	w.check(vault.Thin(w.ctx, time.Now().AddDate(1, 0, 0)))
	manifest, err := vault.Find(w.ctx, info.Archived[0].Backup)
	w.check(err)
	if damaged, err := vault.Verify(w.ctx, manifest); err != nil || len(damaged) > 0 {
		t.Fatalf("the first course's backup: %v, %v", damaged, err)
	}
	w.loseBlobs()
	w.restart()

	w.put(historyOf("THIRD-ann")) // still in use, so it is not cleaned up
	thirdAnn, thirdHistory, thirdTotals := w.rowsOf(ann), w.historyPanels(ann), w.jobTotals()
	if _, err := w.api.Restore(w.ctx, Restoring{Course: 1, User: ann, As: ann}); cluster.CodeOf(err) != cluster.Conflict {
		t.Fatalf("restoring over a current user: %v", err)
	}
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "USER001"}))
	w.check(w.work())
	if r := w.info().Restores; len(r) != 1 || r[0].As != "user001-course1" || !r[0].Done || r[0].Lost != 0 {
		t.Fatalf("restores: %+v", r)
	}
	restored := w.rowsOf("user001-course1")
	if !reflect.DeepEqual(restored, annsWork) || !reflect.DeepEqual(w.rowsOf(ann), thirdAnn) {
		t.Fatalf("restored %+v and %+v, want %+v and %+v", restored.Takes, restored.Models, annsWork.Takes, annsWork.Models)
	}
	for kind, ref := range map[string]cluster.Ref{
		"workflow": restored.Docs[1].Ref, "upload": restored.Files[0].Ref, "clip": restored.Files[1].Ref, "poster": restored.Files[1].Proxies.Poster,
		"model": restored.Models[0].SHA256,
	} {
		if got := w.read(ref); got != "FIRST-ann "+kind {
			t.Errorf("the restored %s is %q", kind, got)
		}
	}
	if got := w.read(restored.Takes[0].History); got != historyOf("FIRST-ann") {
		t.Errorf("the restored take's history is %q", got)
	}
	if got := w.historyPanels("user001-course1"); !reflect.DeepEqual(got, annsHistory) {
		t.Errorf("the restored job history is\n%v\nwant\n%v", got, annsHistory)
	}
	if got := w.historyPanels(ann); !reflect.DeepEqual(got, thirdHistory) {
		t.Errorf("the job history of the current %s changed to %v", ann, got)
	}
	if got := w.jobTotals(); got != thirdTotals {
		t.Errorf("the current course's totals changed from %s to %s", thirdTotals, got)
	}
	w.do(&people.Put{Name: bob, Hash: "new"}, &people.Call{Name: bob, Title: "Someone else"})
	store := shared.NewStore(w.machine, w.blobs, nil)
	exported := store.MarkersByTake(w.ctx, "user001-course1")["t"].Comments
	if len(exported) != 1 || exported[0].Text != "FIRST" || exported[0].AuthorName != "Person "+bob || !exported[0].Removable {
		t.Errorf("the restored comments are %+v", exported)
	}
	for _, viewer := range []sharing.Person{sharing.Participant(ann), sharing.Participant(bob), sharing.Staff("admin")} {
		if views := store.Views(viewer); len(views) > 0 {
			t.Errorf("%s sees a restored take: %+v", viewer.Name, views)
		}
	}
	if tables := w.snapshot(); bytes.Contains(tables, []byte("FIRST-bob")) || bytes.Contains(tables, []byte("SECOND")) || bytes.Contains(tables, []byte("FIRST-deleted")) {
		t.Error("someone else's work, or a deleted job, was restored too")
	}
	if _, err := w.api.Restore(w.ctx, Restoring{Course: 1, User: ann}); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("restoring twice: %v", err)
	}
}

// ended returns a workshop with one participant, whose course is due to be archived.
func ended(t *testing.T) *workshop {
	t.Parallel()
	w := open(t)
	w.enrol("ann", "ann")
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	return w
}

func (w *workshop) pathInBackup(ref cluster.Ref) string {
	return filepath.Join(w.config.BackupTo[0].Folder(), "blobs", string(ref[:2]), string(ref))
}

// corrupt overwrites a file in the backup without changing its size.
func (w *workshop) corrupt(content string) {
	path := w.pathInBackup(w.put(content))
	w.check(os.Remove(path))
	w.check(os.WriteFile(path, []byte(strings.ToUpper(content)), 0o600))
}

func (w *workshop) pins() []string {
	pins, err := filepath.Glob(filepath.Join(w.config.BackupTo[0].Folder(), "archives", "backups", "*"))
	w.check(err)
	return pins
}

// wantKept checks that nobody was archived, and that the instructor is told why.
func (w *workshop) wantKept(reason string) {
	w.t.Helper()
	info := w.info()
	problems := Problems(w.machine, &info.Course, time.Now())
	if !w.hasAccount("ann") || len(w.rowsOf("ann").Takes) != 1 || len(problems) != 1 || !strings.Contains(problems[0].What, reason) || len(w.pins()) > 0 {
		w.t.Fatalf("account: %t, problems: %+v, pins: %v", w.hasAccount("ann"), problems, w.pins())
	}
}

func TestCorruptBackupRemovesNothing(t *testing.T) {
	w := ended(t)
	_, err := backups.Make(w.ctx, w.archiver.Backups, backups.Asked{})
	w.check(err)
	w.corrupt("ann clip")
	if w.work() == nil {
		t.Error("the corrupt file wasn't noticed")
	}
	w.wantKept("failed verification")
	if w.check(w.work()); w.hasAccount("ann") {
		t.Error("the next attempt didn't repair the backup and archive the course")
	}
}

func TestIncompleteBackupRemovesNothing(t *testing.T) {
	w := ended(t)
	w.loseBlobs()
	if w.work() == nil {
		t.Error("the missing files weren't noticed")
	}
	w.wantKept("incomplete")
}

func TestChangeDuringTheBackupRemovesNothing(t *testing.T) {
	w := ended(t)
	late := &files.PutDoc{User: "ann", Path: "workflows/late.json", Data: []byte("{}")}
	w.archiver.Propose = proposer(func(cmd cluster.Command) (cluster.Outcome, error) {
		w.do(late)
		return w.propose.Propose(w.ctx, cmd)
	})
	if err := w.work(); cluster.CodeOf(err) != cluster.Stale {
		t.Errorf("got %v", err)
	}
	w.wantKept("changed during the backup")

	w.restart()
	w.check(w.work())
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))
	w.check(w.work())
	if !slices.ContainsFunc(w.rowsOf("ann").Docs, func(d files.Doc) bool { return d.Path == late.Path }) {
		t.Error("the late change is not in the archive")
	}
}

// The server stops, or the leader changes, just before or just after each command is committed.
func TestArchivingAndRestoringSurviveInterruptions(t *testing.T) {
	w := ended(t)
	want, interruptions := w.rowsOf("ann"), 0
	untilDone := func() {
		for step := 0; ; step++ {
			w.restart()
			sent := 0
			w.archiver.Propose = proposer(func(cmd cluster.Command) (out cluster.Outcome, err error) {
				if sent++; 2*sent-1 <= step {
					out, err = w.propose.Propose(w.ctx, cmd)
				}
				if 2*sent > step {
					return out, cluster.Errorf(cluster.NoLeader, "interrupted")
				}
				return out, err
			})
			if w.work() == nil {
				return
			}
			if interruptions++; step > 20 {
				t.Fatal("it never finishes")
			}
		}
	}
	untilDone()
	if archived := w.info().Archived; len(archived) != 1 || !slices.ContainsFunc(w.pins(), func(pin string) bool { return strings.Contains(pin, archived[0].Backup) }) {
		t.Fatalf("archived: %+v, pins: %v", archived, w.pins())
	}
	w.loseBlobs()
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))
	untilDone()
	if !reflect.DeepEqual(w.rowsOf("ann"), want) || !w.info().Restores[0].Done || interruptions < 8 {
		t.Errorf("after %d interruptions: %+v", interruptions, w.info().Restores)
	}
}

func TestRestoreFromADamagedArchive(t *testing.T) {
	w := ended(t)
	w.check(w.work())
	w.corrupt("ann upload")
	w.corrupt("ann poster")
	w.loseBlobs()
	w.restart()
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}))

	archives := filepath.Join(w.config.BackupTo[0].Folder(), "archives")
	w.check(os.Rename(archives, archives+".moved"))
	if err := w.work(); err == nil || !strings.Contains(w.info().Restores[0].Problem, "wasn't found") {
		t.Fatalf("%v: %+v", err, w.info().Restores)
	}
	w.check(os.Rename(archives+".moved", archives))
	w.check(w.work())
	r, rows := w.info().Restores[0], w.rowsOf("ann")
	if !r.Done || r.Lost != 2 || r.Problem != "" || len(rows.Files) != 1 || rows.Files[0].Proxies != (files.Proxies{}) || len(rows.Takes) != 1 {
		t.Errorf("%+v: %+v", r, rows.Files)
	}

	w.do(&people.Remove{Name: "ann"}) // their files are kept, so the username is still in use
	if _, err := w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "ann"}); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("restoring over a removed user's files: %v", err)
	}
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann"}))
}

// Servers that share a target all start archiving at the same moment.
func TestWaitingForASharedTargetIsNotAFailure(t *testing.T) {
	w := ended(t)
	lock := filepath.Join(w.config.BackupTo[0].Folder(), "running.json")
	w.check(os.WriteFile(lock, fmt.Appendf(nil, `{"owner":"n2","at":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339)), 0o600))
	if err := w.work(); cluster.CodeOf(err) != cluster.Conflict || !w.hasAccount("ann") || w.info().Problem != "" {
		t.Fatalf("while another server backs up: %v, reported as %q", err, w.info().Problem)
	}
	w.check(os.Remove(lock))
	if w.check(w.work()); w.hasAccount("ann") {
		t.Error("the course wasn't archived once the target was free")
	}
}

func TestOnlyTheServerWithTheArchiveReportsAFailedRestore(t *testing.T) {
	w := ended(t)
	w.check(w.work())
	w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann"}))
	targets := []status.Backup{{Place: w.info().Archived[0].Place}}

	other, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	w.check(err)
	w.config.BackupTo = []backup.Target{other}
	w.restart()
	_, err = backups.Prepare(w.ctx, w.archiver.Backups, backups.Asked{})
	w.check(err)
	w.archiver.Server = withTargets{w.archiver.Server, targets}
	if err := w.work(); err == nil || w.info().Restores[0].Problem != "" {
		t.Errorf("while the server with the archive is responding: %v, %+v", err, w.info().Restores)
	}
	targets[0].Offline = true
	if err := w.work(); err == nil || !strings.Contains(w.info().Restores[0].Problem, targets[0].Place) {
		t.Errorf("while it is offline: %v, %+v", err, w.info().Restores)
	}
}

func TestRestoreNeverTakesSomeoneElsesUsername(t *testing.T) {
	w := ended(t)
	w.check(w.work())
	w.do(&people.Put{Name: "Ann-Course1", Hash: "h"})
	for _, as := range []cluster.User{"ann-course1", "instructor", "Admin"} {
		if _, err := w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: as}); cluster.CodeOf(err) != cluster.Conflict {
			t.Fatalf("restoring as %s: %v", as, err)
		}
	}
	if r := w.must(w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann"})).Restores; r[0].As != "ann-course1-2" {
		t.Errorf("restored as %s", r[0].As)
	}
}

func TestFailedTasksWaitLongerEachTimeUntilAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var at []int
		repeat(ctx, func() []task {
			key := "first"
			if time.Since(start) >= 110*time.Second {
				key = "asked again"
			}
			return []task{{key, func(context.Context) error {
				if at = append(at, int(time.Since(start).Seconds())); len(at) == 1 {
					return errNotStarted
				}
				return errors.New("failed")
			}}}
		})
		if want := []int{1, 2, 17, 47, 107, 110}; !slices.Equal(at, want) {
			t.Errorf("attempts after %v seconds, want %v", at, want)
		}
	})
}
