package agent_test

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// backupsPage uses a server as the Backups card does.
type backupsPage struct{ *running }

func openBackupsPage(t *testing.T, cfg config.Config) backupsPage {
	t.Helper()
	p := backupsPage{start(t, cfg)}
	n, _ := p.agent.Storage()
	until(t, "a workshop", func() bool { return p.agent.Health().Ready && n.Core.Machine.Level() == state.Level })
	return p
}

func (p backupsPage) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// post expects the request to succeed or fail, with a reply that contains want.
func (p backupsPage) post(path string, body any, ok bool, want string) (reply struct{ Kit, Message, Warning string }) {
	p.t.Helper()
	raw, err := json.Marshal(body)
	p.must(err)
	code, answer, _ := p.ask(http.MethodPost, p.site+"/api/"+path, "token", string(raw))
	if (code == http.StatusOK) != ok || !strings.Contains(string(answer), want) {
		p.t.Fatalf("POST %s: %d %s\nwant success: %t, and %q", path, code, answer, ok, want)
	}
	_ = json.Unmarshal(answer, &reply) // Some replies are lists.
	return reply
}

func (p backupsPage) save(values map[string]string, ok bool, want string) {
	p.t.Helper()
	p.post("connections/save", map[string]any{"name": "backups", "values": values}, ok, want)
}

func bucketForm(a *s3test.Account, changes map[string]string) map[string]string {
	form := map[string]string{"type": "bucket", "address": a.Address(false), "bucket": a.Bucket, "key_id": a.KeyID, "secret": a.Secret}
	maps.Copy(form, changes)
	return form
}

type backupsCard struct {
	Active        bool
	NeedsKit      bool `json:"needs_kit"`
	KitOutdated   bool `json:"kit_outdated"`
	Backup, Drill struct {
		Running, Failed bool
		Message         string
	}
}

func (p backupsPage) card() (c backupsCard) {
	p.get(p.site+"/api/backups", "token", &c)
	return c
}

func (p backupsPage) view() (v status.View) {
	p.get(p.site+"/api/status", "token", &v)
	return v
}

func (p backupsPage) drill(kit string) {
	p.t.Helper()
	p.post("backups/drill", map[string][]byte{"kit": []byte(kit)}, true, "")
	until(p.t, "the drill to end", func() bool { return !p.card().Drill.Running })
	if d := p.card().Drill; d.Failed || !strings.Contains(d.Message, "kit works") {
		p.t.Fatalf("the drill: %+v", d)
	}
}

func (p backupsPage) awaitOutdatedTest(why status.BackupChange) {
	p.t.Helper()
	until(p.t, "the restore test to stop counting", func() bool {
		all := p.view().Backups
		return len(all) == 1 && all[0].Proven == 0 && all[0].ChangedSinceTest == why
	})
}

func (p backupsPage) upload(name string, data []byte) cluster.Ref {
	p.t.Helper()
	n, _ := p.agent.Storage()
	ref, size, err := n.Blobs.Put(p.t.Context(), bytes.NewReader(data), -1)
	p.must(err)
	p.must(cluster.Commit(p.t.Context(), n.Core.Propose, &files.PutInput{User: "user001", Place: files.Place{Area: files.Input, Name: name}, Ref: ref, Size: size}))
	return ref
}

// offload uploads a file, and leaves its only copy in the bucket.
func (p backupsPage) offload(name string, data []byte) {
	p.t.Helper()
	ref := p.upload(name, data)
	n, bucket := p.agent.Storage()
	p.must(n.Core.Offload.Check(p.t.Context()))
	store, err := bucket.Offload(p.t.Context(), ref)
	p.must(err)
	p.must(cluster.Commit(p.t.Context(), n.Core.Propose, &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: int64(len(data)), Store: store}}}))
	p.must(n.Blobs.Remove(ref))
}

func (p backupsPage) awaitBackupOf(a *s3test.Account, name string) {
	p.t.Helper()
	ref := p.upload(name, []byte(name))
	until(p.t, "a backup of "+name, func() bool { return len(a.Keys("blobs/"+string(ref[:2])+"/"+string(ref))) == 1 })
}

// restore starts a replacement server in cfg's empty state folder.
func (p backupsPage) restore(cfg config.Config, kit, name string) backupsPage {
	p.t.Helper()
	path := filepath.Join(p.t.TempDir(), "kit.env")
	p.must(os.WriteFile(path, []byte(kit), 0o600))
	values, err := config.Load(map[string]string{"env-file": path, "state-dir": cfg.StateDir}, nil)
	p.must(err)
	_, err = backups.RestoreMachine(p.t.Context(), values, name)
	p.must(err)
	return openBackupsPage(p.t, cfg)
}

func folderForm(dir string) map[string]string {
	return map[string]string{"type": "folder", "folder": dir}
}

var kitKey = regexp.MustCompile(`AGE-SECRET-KEY-1\w+`)

func TestBackupsFromFormToRestore(t *testing.T) {
	account := (&s3test.Account{EU: true, Scoped: true}).Start(t)
	cfg := dev(t, t.TempDir())
	cfg.BackupEvery = time.Second
	p := openBackupsPage(t, cfg)
	p.upload("first.mov", []byte("footage"))
	p.save(bucketForm(account, map[string]string{"address": ` "s3:` + account.Address(false) + `/films/" `, "bucket": ""}), true, ".eu is added")
	if !p.card().NeedsKit || len(p.view().Backups) > 0 || len(account.Keys("")) > 0 {
		t.Fatalf("backups count as set up without a kit: %+v", p.card())
	}
	kit := p.post("backups/kit", nil, true, account.Secret).Kit
	p.post("backups/kit", nil, false, "already been downloaded")
	p.drill(kit)
	if v := p.view(); len(v.Backups) != 1 || v.Backups[0].Proven == 0 || v.Backups[0].Problem != "" {
		t.Errorf("the dashboard shows %+v", v.Backups)
	}
	if _, view, _ := p.ask(http.MethodGet, p.site+"/api/status", "token", ""); !bytes.Contains(view, []byte("a new recovery kit")) {
		t.Error("the download is not in the activity log")
	}
	p.post("backup/run", nil, true, ".eu.r2.localhost") // the command line's route
	p.stop()
	secrets := []string{kitKey.FindString(kit), account.Secret, account.KeyID}
	leaks := func(where string, data []byte) {
		if slices.ContainsFunc(secrets, func(s string) bool { return bytes.Contains(data, []byte(s)) }) {
			t.Errorf("a secret is readable in %s", where)
		}
	}
	searchFolder := func(dir string) {
		p.must(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				var data []byte
				data, err = os.ReadFile(path)
				leaks(path, data)
			}
			return err
		}))
	}
	leaks("the log", p.log.Bytes())
	searchFolder(cfg.StateDir)

	cfg.StateDir = t.TempDir()
	p = p.restore(cfg, kit, "")
	until(t, "the restored upload", func() bool {
		_, body, _ := p.ask(http.MethodGet, p.door+"/view?type=input&filename=first.mov", "user001:secret", "")
		return string(body) == "footage"
	})
	p.awaitBackupOf(account, "second.mov")
	p.drill(kit)

	p.post("connections/disconnect", map[string]string{"name": "backups"}, true, "")
	until(t, "backups to stop", func() bool { return !p.card().Active && len(p.view().Backups) == 0 })
	p.stop()
	searchFolder(cfg.StateDir)
}

func TestNewKitNeedsTheSecretAndOldKitsAreRefused(t *testing.T) {
	account := (&s3test.Account{}).Start(t)
	p := openBackupsPage(t, dev(t, t.TempDir()))
	p.post("backups/kit", nil, false, "Connect a bucket or folder first")
	p.save(bucketForm(account, nil), true, "read back and deleted")
	old := p.post("backups/kit", nil, true, "").Kit
	p.drill(old)
	firstBackup := p.view().Backups[0].Name
	for _, secret := range []string{"", "wrong"} {
		p.post("backups/kit", map[string]any{"replace": true, "secret": secret}, false, "isn't the secret access key")
	}
	// Another folder of the bucket keeps the stored keys, so it must not yield them either.
	p.save(bucketForm(account, map[string]string{"bucket": "films/other", "key_id": "", "secret": ""}), true, "")
	p.post("backups/kit", nil, false, "isn't the secret access key")
	until(t, "backups to stop", func() bool { return !p.card().Active })
	p.save(bucketForm(account, nil), true, "already holds this workshop's backups")
	until(t, "backups to resume", func() bool { return p.card().Active })

	typed := p.post("backup/init", map[string]bool{"new_kit": true}, true, "").Kit
	if strings.Contains(typed, account.Secret) || !kitKey.MatchString(typed) {
		t.Error("the command line's kit has the stored secret, or no key")
	}
	until(t, "a warning about that kit", func() bool { return p.card().KitOutdated })

	kit := p.post("backups/kit", map[string]any{"replace": true, "secret": " " + account.Secret}, true, account.Secret).Kit
	p.awaitOutdatedTest(status.KitChanged)
	key := kitKey.FindString(kit)
	for want, file := range map[string]string{
		"older recovery kit":       old,
		"isn't a recovery kit":     "\x89PNG\r\n\x1a\n\x00",
		"reformatted":              `{\rtf1\ansi ` + strings.ReplaceAll(kit, "\n", "\\\n") + "}",
		"incomplete or has been":   strings.Replace(kit, key, key[:60], 1),
		"current access keys":      kit[:strings.Index(kit, "R2_SECRET")],
		"backups' current address": strings.Replace(kit, "/films", "/flims", 1),
		"newer version":            strings.Replace(kit, "FORMAT=1", "FORMAT=2", 1),
	} {
		p.post("backups/drill", map[string][]byte{"kit": []byte(file)}, false, want)
	}
	p.drill("\ufeff" + strings.ReplaceAll(kit, "\n", "\r\n"))

	ref := string(p.upload("a.mov", []byte("footage")))
	p.post("backups/run", nil, true, "")
	until(t, "the backup", func() bool { return p.card().Backup.Message == "Backup complete." })
	account.Corrupt("blobs/" + ref[:2] + "/" + ref)
	p.post("backups/drill", map[string][]byte{"kit": []byte(kit)}, true, "")
	until(t, "a failed drill", func() bool { return p.card().Drill.Failed })
	p.drill(kit) // after the repair

	p.post("backup/restore", map[string]any{"name": firstBackup, "key": kitKey.FindString(old), "confirm": true}, true, "")
	p.drill(kit) // A rollback keeps the newer kit.
}

func TestBackupFormNamesWrongInput(t *testing.T) {
	cfg := dev(t, t.TempDir())
	cfg.LegacyBuckets = backup.LegacyBuckets()
	p := openBackupsPage(t, cfg)
	account := (&s3test.Account{}).Start(t)
	for want, form := range map[string]map[string]string{
		"access key ID":         bucketForm(account, map[string]string{"key_id": strings.Repeat("0", 32)}),
		"secret access key is":  bucketForm(account, map[string]string{"secret": "mistyped"}),
		"no bucket named":       bucketForm(account, map[string]string{"bucket": "flims"}),
		"previous installation": bucketForm(account, map[string]string{"bucket": "comfy-multi-cache"}),
		"read-only":             bucketForm((&s3test.Account{ReadOnly: true}).Start(t), nil),
		"clock":                 bucketForm((&s3test.Account{Skew: -time.Hour}).Start(t), nil),
	} {
		p.save(form, false, want)
	}
	dir := t.TempDir()
	p.must(os.Symlink(cfg.StateDir, dir+"/link"))
	p.must(os.WriteFile(dir+"/file", nil, 0o600))
	for folder, want := range map[string]string{
		"backups": "full path", "~/backups": "full path", dir + "/a,b": "commas",
		cfg.StateDir + "/backups": "own data folder", dir + "/link/backups": "own data folder",
		dir + "/disk/backups": "doesn't exist", dir + "/file": "is a file", dir: "is not empty",
	} {
		p.save(map[string]string{"type": "folder", "folder": folder}, false, want)
	}
	if p.card().NeedsKit {
		t.Error("a refused form was saved")
	}
	form := map[string]string{"type": "folder", "folder": dir + "/Ann's backups/"}
	p.save(form, true, "same disk")
	p.drill(p.post("backups/kit", nil, true, "").Kit)

	cfg = dev(t, t.TempDir())
	target, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	p.must(err)
	cfg.BackupTo, cfg.BackupEvery = []backup.Target{target}, time.Hour
	other := openBackupsPage(t, cfg)
	other.save(form, false, "another workshop's backups")
	other.save(bucketForm(account, nil), true, "")
	other.post("backups/kit", nil, false, "--backup-to")
	other.drill(other.post("backup/init", nil, true, "").Kit)
	if v := other.view(); len(v.Backups) != 1 || v.Backups[0].Place != target.String() || len(account.Keys("")) > 0 {
		t.Errorf("--backup-to didn't take precedence: %+v", v.Backups)
	}
}

func TestBucketWithOnlyCopiesCannotBeDisconnected(t *testing.T) {
	account, empty := (&s3test.Account{}).Start(t), (&s3test.Account{}).Start(t)
	cfg := dev(t, t.TempDir())
	cfg.OffloadFiles, cfg.Given = true, "COMFYUME_DEV=true\n"
	p := openBackupsPage(t, cfg)
	p.save(bucketForm(account, nil), true, "")
	kit := p.post("backups/kit", nil, true, "").Kit
	footage := bytes.Repeat([]byte("footage "), 200_000)
	p.offload("a.mov", footage)

	p.post("connections/disconnect", map[string]string{"name": "backups"}, false, "only copy of 1 file")
	p.save(bucketForm(empty, nil), false, "only copy of 1 file")
	p.save(bucketForm(account, nil), true, "")
	if _, body, _ := p.ask(http.MethodGet, p.door+"/view?type=input&filename=a.mov", "user001:secret", ""); !bytes.Equal(body, footage) {
		t.Errorf("the offloaded file has %d bytes", len(body))
	}
	if err := backups.CheckTargets(t.Context(), &cfg, 0); err != nil {
		t.Errorf("install without --backup-to is refused: %v", err)
	}

	p.drill(kit)
	key, err := backup.ParseKey(kitKey.FindString(kit))
	p.must(err)
	target, err := backup.ParseTarget("s3:"+account.Address(false)+"/films", nil)
	p.must(err)
	keys := backup.Keys{ID: account.KeyID, Secret: account.Secret}
	dir := t.TempDir()
	restored, err := backups.PrepareRestore(t.Context(), &config.Config{StateDir: dir, KeepKeys: keys, BackupTo: []backup.Target{target.With(keys)}}, key, "")
	p.must(err)
	want := string(cfg.Given) + "COMFYUME_STATE_DIR=" + envfile.Quoted(dir) + "\n"
	if settings, err := os.ReadFile(restored.Env); err != nil || restored.Offloaded != 1 || string(settings) != want {
		t.Errorf("the restore left %d files in the bucket, and changed the settings or couldn't read them: %v", restored.Offloaded, err)
	}
}

func TestAnotherServerTakesOverBackups(t *testing.T) {
	account, fabric := (&s3test.Account{}).Start(t), tailnettest.New()
	var servers []*running
	for _, name := range []string{"one", "two", "three"} {
		cfg := dev(t, t.TempDir())
		cfg.Dev, cfg.Hostname, cfg.Roles, cfg.BackupEvery = false, name, []cluster.Role{cluster.Queue, cluster.Gateway}, time.Second
		cfg.Vote, cfg.Profile = consensus.VoteAuto, consensus.WAN
		cfg.Joined = fabric.Join("id-"+name, name, cluster.TagCore)
		servers = append(servers, start(t, cfg))
	}
	first, second := backupsPage{servers[0]}, backupsPage{servers[1]}
	until(t, "three voters", func() bool {
		return !slices.ContainsFunc(servers, func(r *running) bool {
			n, _ := r.agent.Storage()
			log := n.Core.Raft.Status()
			return !r.agent.Health().Ready || log.Voters() != 3 || n.Core.Machine.Level() != state.Level || len(n.OtherServers()) != 2
		})
	})
	writer := func(want func(name string) bool) func() bool {
		return func() bool {
			all := second.view().Backups
			return len(all) == 1 && want(all[0].Node) && all[0].Made > 0 && all[0].Problem == ""
		}
	}
	first.save(bucketForm(account, nil), true, "")
	first.post("backups/kit", nil, true, "")
	until(t, "the first server's backup", writer(func(name string) bool { return name == "one" }))
	until(t, "the second server to know the target", func() bool { return second.card().Active })
	first.stop()
	until(t, "one other server's backup", writer(func(name string) bool { return name != "one" }))
	second.awaitBackupOf(account, "after.mov")
}

func TestPageRepairsBackupsAfterARestore(t *testing.T) {
	dir, moved := t.TempDir()+"/backups", t.TempDir()+"/moved"
	p := openBackupsPage(t, dev(t, t.TempDir()))
	p.save(folderForm(dir), true, "")
	kit := p.post("backups/kit", nil, true, "").Kit
	p.drill(kit)
	p.stop()

	// The disk is mounted at another path.
	p.must(os.Rename(dir, moved))
	cfg := dev(t, t.TempDir())
	p = p.restore(cfg, strings.ReplaceAll(kit, dir, moved), "")
	p.save(folderForm(moved), true, "already holds this workshop's backups")
	until(t, "the restore to finish", func() bool {
		_, err := os.Stat(filepath.Join(cfg.StateDir, "restore.json"))
		return os.IsNotExist(err)
	})
	p.awaitOutdatedTest(status.TargetChanged)
	kit = strings.ReplaceAll(kit, dir, moved)
	p.drill(kit)
	name := p.view().Backups[0].Name

	// The newest kit is lost with the server.
	p.post("backups/kit", map[string]bool{"replace": true}, true, "")
	p.stop()
	p = p.restore(dev(t, t.TempDir()), kit, name)
	p.drill(p.post("backups/kit", map[string]bool{"replace": true}, true, "").Kit)
}

func TestRollbackKeepsCurrentConnections(t *testing.T) {
	p := openBackupsPage(t, dev(t, t.TempDir()))
	n, _ := p.agent.Storage()
	ctx := cluster.ActedBy(t.Context(), "admin")
	put := func(name, value string) {
		row := state.Connection{Name: name, Public: []state.ConnectionValue{{Field: "value", Value: value}}}
		p.must(cluster.Commit(ctx, n.Core.Propose, &state.PutConnection{Connection: row}))
	}
	put("removed", "old")
	put("changed", "old")
	_, snapshot, _ := p.ask(http.MethodGet, p.site+"/api/raft/snapshot", "token", "")
	p.must(cluster.Commit(ctx, n.Core.Propose, &state.RemoveConnection{Name: "removed"}))
	put("changed", "new")
	put("added", "new")
	p.save(folderForm(t.TempDir()), true, "")
	kit := p.post("backups/kit", nil, true, "").Kit

	if code, answer, _ := p.ask(http.MethodPost, p.site+"/api/raft/snapshot?confirm=true", "token", string(snapshot)); code != http.StatusOK {
		t.Fatalf("restoring the snapshot: %d %s", code, answer)
	}
	for name, want := range map[string]string{"removed": "old", "changed": "new", "added": "new"} {
		if row, ok := n.Core.Machine.Connection(name); !ok || row.Public[0].Value != want {
			t.Errorf("%s: got %+v, want the %s value", name, row, want)
		}
	}
	p.drill(kit)
}

func TestKitIsReturnedEvenIfItCannotBeRecorded(t *testing.T) {
	cfg, dir := dev(t, t.TempDir()), t.TempDir()
	p := openBackupsPage(t, cfg)
	p.save(folderForm(dir), true, "")
	keyFile := filepath.Join(cfg.StateDir, connections.KeyFile)
	p.must(os.Mkdir(keyFile, 0o700)) // The kit's record can't be encrypted now.
	reply := p.post("backups/kit", nil, true, "")
	key, err := backup.ParseKey(kitKey.FindString(reply.Kit))
	p.must(err)
	target, err := backup.FolderTarget(dir)
	p.must(err)
	vault, err := backup.New(backup.Config{Target: target, Logger: slog.New(slog.DiscardHandler)})
	p.must(err)
	if lock, err := vault.Lock(t.Context()); err != nil || lock != key.Lock() || !strings.Contains(reply.Warning, "Keep this recovery kit") {
		t.Errorf("the target has the key %q (%v), the kit has %q, and the warning is %q", lock, err, key.Lock(), reply.Warning)
	}

	p.must(os.Remove(keyFile))
	if reply = p.post("backups/kit", nil, true, ""); reply.Warning != "" {
		t.Errorf("the next kit has the warning %q", reply.Warning)
	}
	p.drill(reply.Kit)
}

func TestCourseIsArchivedToThePagesTarget(t *testing.T) {
	account := (&s3test.Account{}).Start(t)
	p := openBackupsPage(t, dev(t, t.TempDir()))
	p.save(bucketForm(account, nil), true, "")
	p.drill(p.post("backups/kit", nil, true, "").Kit)
	ref := string(p.upload("final.mov", []byte("footage")))
	p.post("course/end", courses.Ending{LastDay: time.Now().AddDate(0, 0, 7).Format(time.DateOnly)}, true, "")
	p.post("course/end", courses.Ending{Now: true, IfEnded: true}, true, "")
	var info courses.Info
	until(t, "the archive", func() bool {
		p.get(p.site+"/api/course", "token", &info)
		return len(info.Archived) == 1
	})
	if a := info.Archived[0]; !strings.Contains(a.Place, account.Bucket) || len(account.Keys("manifests/"+a.Backup)) != 1 || len(account.Keys("blobs/"+ref[:2]+"/"+ref)) != 1 {
		t.Errorf("the bucket lacks the archive %+v", a)
	}
	p.post("course/restore", courses.Restoring{Course: 1, User: "user001", As: "returned"}, true, "")
	n, _ := p.agent.Storage()
	until(t, "the participant's file to return", func() (found bool) {
		n.Core.Machine.Files(func(table *files.Table) { found = len(table.Files("returned", files.Input)) == 1 })
		return found
	})
}

func TestEnteringTheBucketAgainAfterLosingTheKeysRestoresAccess(t *testing.T) {
	account := (&s3test.Account{}).Start(t)
	cfg := dev(t, t.TempDir())
	cfg.OffloadFiles = true
	p := openBackupsPage(t, cfg)
	p.save(bucketForm(account, nil), true, "")
	kit := p.post("backups/kit", nil, true, "").Kit
	footage := bytes.Repeat([]byte("footage "), 200_000)
	p.offload("a.mov", footage)
	p.stop()

	p.must(os.Remove(filepath.Join(cfg.StateDir, connections.KeyFile)))
	p = openBackupsPage(t, cfg)
	var health []byte
	until(t, "the alert", func() bool {
		var err error
		health, err = json.Marshal(p.agent.Health())
		p.must(err)
		return bytes.Contains(health, []byte("no longer connected"))
	})
	if !bytes.Contains(health, []byte("On the Connections page")) || bytes.Contains(health, []byte("--abandon-files")) {
		t.Errorf("the advice is wrong: %s", health)
	}
	p.save(bucketForm(account, nil), true, "already holds this workshop's backups")
	until(t, "the offloaded file", func() bool {
		_, body, _ := p.ask(http.MethodGet, p.door+"/view?type=input&filename=a.mov", "user001:secret", "")
		return bytes.Equal(body, footage)
	})
	if p.card().NeedsKit {
		t.Error("the page asks for a first kit")
	}
	p.drill(kit)
}
