package agent_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/comfy"
)

// forkFromBackup runs work while the standby sleeps, backs it up, loses the server and takes over.
func (p *serverPair) forkFromBackup(work func()) admin.Left {
	p.awaitSync()
	p.kill(p.mac)
	work()
	time.Sleep(time.Second)
	p.backUpNow()
	p.kill(p.server)
	p.boot(p.mac)
	p.takeOver()
	p.await(condition.WorkToSalvage, true)
	return p.sources()[0]
}

// survivesThinning reports whether a backup would still exist in a year.
func (p *serverPair) survivesThinning(name string) bool {
	p.backUpNow()
	target, err := backup.ParseTarget("dir:"+p.folder, nil)
	p.must(err)
	v, err := backup.New(backup.Config{Target: target, Logger: slog.Default()})
	p.must(err)
	p.must(v.Thin(p.t.Context(), time.Now().AddDate(1, 0, 0)))
	_, err = v.Find(p.t.Context(), name)
	return err == nil
}

func TestRecoverMissingWork(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	withVirtualPair(t, "lists restrictions and skips other people", func(p *serverPair) {
		finishJob(p.owner, &write{subject: subject{item: "shared"}})
		share := p.owner.shareTake("take", object{"class": true, "title": "Rain"})
		p.commit(&people.Put{Name: "dee", Hash: "unused"})
		p.commit(&operations.SetBudget{Budget: operations.Budget{Amount: 90e6, Currency: "EUR"}})
		source := p.forkFromBackup(func() {
			for _, person := range []*participant{p.owner, p.classmate, p.peer()} {
				person.post("/userdata/day2.json", object{"note": "day 2"})
			}
			p.owner.post("/workshop/shared/"+share+"/withdraw", object{})
			p.admin("rename", object{"user": p.owner.user, "title": "Ann"})
			p.commit(&jobs.Submit{ID: jobs.ID{User: p.owner.user, Prompt: "waiting"}, BodyHash: "h", Body: comfy.Pack([]byte(`{"prompt":{}}`))})
			p.commit(&people.Disable{Name: "dee"})
			p.commit(&operations.SetBudget{Budget: operations.Budget{Amount: 20e6, Currency: "EUR"}})
		})
		p.admin("remove", object{"user": p.peer().user, "files": true})
		p.admin("remove", object{"user": p.classmate.user, "files": true})
		p.addAgain(p.classmate)
		p.post("recovery", object{"name": source.Name}, false, "recovery kit")
		p.post("recovery", object{"name": source.Name, "kit": []byte("notes")}, false, "isn't a recovery kit")
		before := p.contents()
		preview := p.recoverFrom(source, object{"dry_run": true})
		if !maps.Equal(before, p.contents()) {
			p.t.Error("the preview changed the workshop")
		}
		report := p.recoverFrom(source, object{})
		want := `[account dee: blocked in the other copy; active now budget: 20.00 EUR in the other copy; 90.00 EUR now ` +
			`share user001/take_00001_.png: none in the other copy; shared with the class now ` +
			`display name user001: Ann in the other copy; none now job user001/waiting: unfinished, and not queued again ` +
			`work user003: skipped, because this person has been removed] [document user001/day2.json] [user002]`
		if got := fmt.Sprint(report.Listed, report.Recovered, report.Unconfirmed); got != want || p.encode(preview) != p.encode(report) {
			p.t.Errorf("got %s\nwant %s\npreviewed %v", got, want, preview)
		}
		if p.classmate.sees("/userdata/day2.json", "day 2") || p.view().Counts.Waiting > 0 || len(p.sources()) != 1 {
			p.t.Error("recovery didn't wait for the instructor's choices")
		}
		p.recoverFrom(source, object{"same_people": []string{"user002"}, "queue_jobs": true})
		p.await(condition.WorkToSalvage, false)
		if !p.classmate.sees("/userdata/day2.json", "day 2") || p.view().Counts.Waiting != 1 {
			p.t.Error("recovery ignored the instructor's choices")
		}
		p.stop()
		key := []byte(kitKey.FindString(p.kit))
		p.must(filepath.WalkDir(p.stateDir(p.mac), func(name string, _ os.DirEntry, err error) error {
			if raw, _ := os.ReadFile(name); bytes.Contains(raw, key) || bytes.Contains(p.log.Bytes(), key) { // Folders are empty.
				return fmt.Errorf("the kit is in the log or in %s", name)
			}
			return err
		}))
	})
	withVirtualPair(t, "returns only the deleted takes that a large film newly cuts", func(p *serverPair) {
		takes := func(job string) object { return object{"ids": []string{p.owner.takeOf(job).ID}} }
		p.owner.enlargeFilm()
		for _, job := range []string{"earlier", "later"} {
			finishJob(p.owner, &write{subject: subject{item: job}, value: job})
		}
		p.owner.post("/workshop/cut/add", takes("earlier"))
		p.forkFromBackup(func() { p.owner.post("/workshop/cut/add", takes("later")) })
		p.owner.post("/workshop/takes/remove", takes("earlier"))
		p.owner.post("/workshop/takes/remove", takes("later"))
		p.recoverAll()
		if p.owner.takeOf("earlier").ID != "" || p.owner.takeOf("later").ID == "" {
			p.t.Errorf("got %s, want only the later take", p.owner.read("/workshop/takes"))
		}
	})
	withVirtualPair(t, "keeps both edits of a shot", func(p *serverPair) {
		id := p.owner.addShot("", "first wording")
		p.forkFromBackup(func() { p.owner.post("/workshop/film/shot", object{"id": id, "prompt": "on the server"}) })
		p.owner.post("/workshop/film/shot", object{"id": id, "prompt": "on the standby"})
		time.Sleep(time.Second) // Virtual time would otherwise give both versions the same date.
		p.recoverAll()
		if !p.owner.sees("/workshop/film", "on the standby") {
			p.t.Error("recovery replaced the current prompt")
		}
		var earlier struct{ Versions []struct{ ID string } }
		var cut object
		p.decode(p.owner.read("/workshop/cut?versions=1"), &earlier)
		p.decode(p.owner.read("/workshop/cut?version="+earlier.Versions[0].ID), &cut)
		p.owner.post("/workshop/cut", object{"revision": cut["revision"], "clips": cut["clips"], "restore": earlier.Versions[0].ID})
		if !p.owner.sees("/workshop/film", "on the server") || p.owner.shotCount() != 1 {
			p.t.Errorf("restoring the newest version left %s", p.owner.read("/workshop/film"))
		}
	})
	withVirtualPair(t, "keeps the backup until it is dismissed", func(p *serverPair) {
		source := p.forkFromBackup(func() { p.owner.post("/userdata/day2.json", object{}) })
		if !p.survivesThinning(source.Name) {
			p.t.Fatal("the backup isn't pinned")
		}
		p.fabric.Remove(p.server.id)
		p.server.id += "-new"
		if warning := p.restoreAs(p.server); !strings.Contains(warning, source.Name) {
			p.t.Errorf("the restore says %q", warning)
		}
		p.awaitSync()
		p.handBack()
		p.kill(p.mac)
		p.await(condition.WorkToSalvage, true)
		p.admin("recovery", object{"name": p.sources()[0].Name, "dismiss": true})
		p.await(condition.WorkToSalvage, false)
		if p.survivesThinning(source.Name) {
			p.t.Error("the dismissed backup is still pinned")
		}
	})
}

func TestUnreadableArchiveIsNotDismissed(t *testing.T) {
	t.Parallel()
	cfg := dev(t, t.TempDir())
	r := startAtLevel(t, cfg)
	archives := t.TempDir()
	archive := filepath.Join(archives, "20260101T000000Z-1")
	err := errors.Join(os.Mkdir(archive, 0o700), os.WriteFile(filepath.Join(archive, "store.db"), []byte("corrupt"), 0o600))
	if err := errors.Join(err, os.Rename(archives, filepath.Join(cfg.StateDir, "raft", "aside"))); err != nil {
		t.Fatal(err)
	}
	n, _ := r.agent.Storage()
	until(t, "the warning", func() bool {
		if all, err := n.Core.Raft.Asides(); err != nil || len(all) != 1 || all[0].Settled {
			t.Fatalf("got %+v, %v, want an archive that still protects its files", all, err)
		}
		return slices.ContainsFunc(backupsPage{r}.view().Attention, condition.WorkToSalvage.Is)
	})
}
