package agent_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func (p backupsPage) connectionFailure() string {
	n, _ := p.agent.Storage()
	row, _ := n.Core.Machine.Connection("backups")
	return row.Test.Failure
}

// backUpToFolder returns a server whose next scheduled backup is too late to help a test.
func backUpToFolder(t *testing.T) (p backupsPage, dir, kit string) {
	t.Helper()
	cfg := dev(t, t.TempDir())
	cfg.BackupEvery = time.Hour
	p, dir = openBackupsPage(t, cfg), t.TempDir()+"/backups"
	p.save(folderForm(dir), true, "")
	kit = p.post("backups/kit", nil, true, "").Kit
	p.drill(kit)
	return p, dir, kit
}

func TestRepairedBackupClearsItsErrors(t *testing.T) {
	connection := map[string]string{"name": "backups"}
	for name, repair := range map[string]struct {
		emptied bool // otherwise, the disk is connected again
		route   string
		body    any
	}{
		"new kit":           {true, "backups/kit", map[string]bool{"replace": true}},
		"backup init":       {true, "backup/init", nil},
		"backup run":        {false, "backup/run", nil},
		"connection's test": {false, "connections/test", connection},
		"saving the form":   {false, "connections/save", nil},
	} {
		t.Run(name, func(t *testing.T) {
			p, dir, _ := backUpToFolder(t)
			p.must(os.Rename(dir, dir+".away"))
			p.post("backups/run", nil, true, "")
			until(t, "a failed backup", func() bool { return p.card().Backup.Failed })
			p.post("connections/test", connection, false, "doesn't exist")
			if !p.card().Backup.Failed || p.connectionFailure() == "" {
				t.Fatal("a failure that still holds isn't shown")
			}

			if repair.emptied {
				p.must(os.Mkdir(dir, 0o700))
			} else {
				p.must(os.Rename(dir+".away", dir))
			}
			if repair.route == "connections/save" {
				repair.body = map[string]any{"name": "backups", "values": folderForm(dir)}
			}
			p.post(repair.route, repair.body, true, "")
			if repair.route == "backup/run" && p.connectionFailure() != "" {
				t.Error("the connection's failure outlasted a backup")
			}
			until(t, "every error to clear", func() bool {
				all := p.view().Backups
				return p.card().Backup.Message == "" && p.connectionFailure() == "" && len(all) == 1 && all[0].Problem == ""
			})
		})
	}
}

func TestFailedRestoreTestStaysUntilOnePasses(t *testing.T) {
	p, dir, kit := backUpToFolder(t)
	ref := string(p.upload("a.mov", []byte("footage")))
	p.post("backup/run", nil, true, "")
	stored := filepath.Join(dir, "blobs", ref[:2], ref)
	p.must(os.Remove(stored))
	p.must(os.WriteFile(stored, []byte("corrupt"), 0o600))
	p.post("backups/drill", map[string][]byte{"kit": []byte(kit)}, true, "")
	until(t, "a failed drill", func() bool { return p.card().Drill.Failed })

	p.post("backup/run", nil, true, "")
	if !p.card().Drill.Failed {
		t.Error("a backup cleared the failure, although nothing has been restored")
	}
	p.post("backup/drill", map[string]string{"key": kitKey.FindString(kit)}, true, "")
	if d := p.card().Drill; d.Failed {
		t.Errorf("after a drill passed on the command line, the card says %q", d.Message)
	}
}
