package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/backup"
)

const connectionName = "backups"

func (m *Manager) kind() connections.Kind {
	bucket := map[string]string{"type": "bucket"}
	return connections.Kind{
		Name: connectionName, Title: "Backups",
		Help: "Keeps a copy of everyone's work in a bucket or on another disk. Keep the bucket or folder private: videos and uploads in it aren't encrypted, and are never deleted.",
		Fields: []connections.Field{
			{Name: "type", Label: "Back up to", Choices: []connections.Choice{{Value: "bucket", Label: "Cloudflare R2 or another S3 bucket"}, {Value: "folder", Label: "A folder on the server"}}},
			{Name: "address", Label: "Address", When: bucket, Address: true, Placeholder: "https://ACCOUNT.r2.cloudflarestorage.com", Hint: "When you create the bucket, choose a location near your server, not near you. It can't be changed later. Then copy the S3 API address from the bucket's Settings."},
			{Name: "bucket", Label: "Bucket", When: bucket, Optional: true, Hint: "The name of an empty bucket. Leave blank if the address ends with it."},
			{Name: "key_id", Label: "Access key ID", When: bucket, Secret: true, Hint: "Create an R2 API token with Object Read & Write permission."},
			{Name: "secret", Label: "Secret access key", When: bucket, Secret: true},
			{Name: "folder", Label: "Folder", When: map[string]string{"type": "folder"}, Placeholder: "/mnt/backup", Hint: "An empty folder on another disk or a network drive."},
		},
		Override: func() string {
			if m.overridden() {
				return "--backup-to"
			}
			return ""
		},
		Test: m.test, Inspect: m.inspect, Allow: m.allow,
		RetestsHere: func() bool { // Only the server that writes the backups is certain to have the folder.
			s := m.current.Load()
			return s != nil && s.manager != nil && !s.Standby()
		},
	}
}

func (m *Manager) overridden() bool { return len(m.cfg.BackupTo) > 0 }

// session returns the current session, or says why this machine has none.
func (m *Manager) session() (*session, error) {
	switch s := m.current.Load(); {
	case s != nil:
		return s, nil
	case m.cfg.Keeps():
		return nil, life.ErrOpening
	}
	return nil, cluster.Errorf(cluster.Conflict, "This machine doesn't store the workshop's files. To manage backups, open the dashboard at the workshop's web address.")
}

func (m *Manager) target(v connections.Values) (t backup.Target, keys backup.Keys, err error) {
	if v["type"] == "folder" {
		t, err = backup.FolderTarget(v["folder"])
		return t, keys, err
	}
	keys = backup.Keys{ID: v["key_id"], Secret: v["secret"], CA: m.cfg.KeepKeys.CA}
	t, err = backup.BucketTarget(v["address"], v["bucket"], m.cfg.LegacyBuckets)
	return t.With(keys), keys, err
}

// storedTarget returns the page's target, unless there is none or --backup-to takes precedence.
func (m *Manager) storedTarget() (t backup.Target, keys backup.Keys, ok bool) {
	v, ok := m.connections.Values(connectionName)
	if !ok || m.overridden() {
		return t, keys, false
	}
	t, keys, err := m.target(v)
	return t, keys, err == nil
}

func (m *Manager) test(ctx context.Context, v connections.Values) (result connections.Result, err error) {
	s, err := m.session()
	if err != nil {
		return result, err
	}
	entered, _, err := m.target(v)
	if err != nil {
		return result, err
	}
	var warnings []string
	if dir := entered.Folder(); dir != "" {
		// A folder that has had backups isn't created again, because its disk may just be disconnected.
		if warnings, err = m.checkFolder(dir, m.storedKit().spec != entered.Spec); err != nil {
			return explainFolder(dir, err)
		}
		result.Warning = len(warnings) > 0
	}
	found, used, err := backup.Probe(ctx, entered, s.workshopIDs()...)
	if err != nil {
		return explainTarget(found, err)
	}
	if used && found.Spec == s.setup.spec && s.places[0].lastTryFailed() {
		s.retryNow()
	}
	notes := []string{"A test file was written, read back and deleted."}
	result.Values = connections.Values{"folder": found.Folder()}
	if found.Bucket() {
		address, bucket := found.Address()
		result.Values = connections.Values{"address": address, "bucket": bucket}
		switch was, is := entered.Jurisdiction(), found.Jurisdiction(); {
		case is != was && is != "":
			notes = append(notes, fmt.Sprintf("The bucket is in the %s jurisdiction, so .%s is added to its address.", strings.ToUpper(is), is))
		case is != was:
			notes = append(notes, fmt.Sprintf("The bucket isn't in the %s jurisdiction, so .%s is removed from its address.", strings.ToUpper(was), was))
		}
		if backup.IsDistant(ctx, found) {
			warnings = append(warnings, "Warning: the bucket responds slowly, so it may be far from your server. Backups, restores and files moved there will be slow. Consider a new bucket in a location near the server.")
		}
	}
	if used {
		notes = append(notes, "It already holds this workshop's backups.")
	} else if len(s.core.Machine.Course().Archives) > 0 {
		warnings = append(warnings, "Archived courses aren't copied here, and can only be restored from the previous location.")
	}
	result.Message = strings.Join(append(notes, warnings...), " ")
	return result, nil
}

func explainTarget(t backup.Target, err error) (connections.Result, error) {
	return connections.Result{Detail: life.Sentence(err)}, cluster.Errorf(cluster.Unavailable, "%s", backup.Summarize(err, t))
}

// inspect checks that the page's target still holds its backups.
func (m *Manager) inspect(ctx context.Context) (result connections.Result, _ error) {
	s := m.current.Load()
	if s == nil || s.manager == nil {
		return result, nil
	}
	p := s.places[0]
	hadBackup := p.hasBackup()
	all, err := p.vault.List(ctx)
	switch {
	case cluster.CodeOf(err) == cluster.NotFound, err == nil && hadBackup && len(all) == 0:
		p.mu.Lock()
		p.last, p.drill = nil, nil
		p.mu.Unlock()
		s.change()
		if p.vault.Target().Bucket() {
			return result, cluster.Errorf(cluster.NotFound, "The bucket no longer contains your backups. Create a new recovery kit to start backing up again.")
		}
		return result, cluster.Errorf(cluster.NotFound, "The folder no longer contains your backups. Check that its disk is connected. If it was emptied, create a new recovery kit.")
	case err != nil && len(all) == 0:
		return explainTarget(p.vault.Target(), err)
	case !hadBackup && len(all) > 0: // Its disk is connected again.
		s.look(ctx, p)
		s.retryNow()
	}
	return result, nil
}

// retestIfFailed repeats the connection's test if it last failed. An automatic retest can be an hour away.
func (m *Manager) retestIfFailed(ctx context.Context) {
	if row, _ := m.host.Workshop.Machine.Connection(connectionName); row.Test.Failure != "" {
		m.connections.Retest(ctx, connectionName)
	}
}

// checkFolder makes sure that the service can write to dir, and returns the risks of using it.
func (m *Manager) checkFolder(dir string, create bool) (warnings []string, err error) {
	if within(resolveLinks(dir), resolveLinks(m.cfg.StateDir)) {
		return nil, cluster.Errorf(cluster.Invalid, "That folder is inside the workshop's own data folder, so it would be lost with it. Choose a folder on another disk.")
	}
	// Under systemd, the service's temporary folders are deleted when it stops, unless its settings name a folder there.
	if create && os.Getenv("INVOCATION_ID") != "" && isTemporary(dir) && !isTemporary(m.cfg.StateDir) && !slices.ContainsFunc(m.cfg.KeepFolders(), isTemporary) {
		return nil, cluster.Errorf(cluster.Invalid, "That is a temporary folder, so a restart can delete your backups. Choose a folder on another disk.")
	}
	if _, err := os.Stat(dir); create && errors.Is(err, fs.ErrNotExist) {
		if err := os.Mkdir(dir, 0o700); err != nil {
			return nil, err
		}
	}
	if _, err := os.Stat(dir + "/."); err != nil { // The dot makes a file fail with ENOTDIR.
		return nil, err
	}
	const readWriteEnter = 7
	if err := syscall.Access(dir, readWriteEnter); err != nil {
		return nil, err
	}
	if isSameDisk(dir, m.cfg.StateDir) {
		warnings = append(warnings, "Warning: this folder is on the same disk as the workshop, so a disk failure would destroy both.")
	}
	if isTemporary(dir) {
		warnings = append(warnings, "Warning: temporary folders may be emptied whenever the server restarts.")
	}
	if m.cfg.Has(cluster.GPU) && m.cfg.Starts() && !slices.Contains(m.cfg.KeepFolders(), dir) {
		warnings = append(warnings, "Warning: node packs running on this server may be able to read this folder.")
	}
	return warnings, nil
}

// explainFolder words an error from checkFolder, with the command that gives the service access.
func explainFolder(dir string, err error) (result connections.Result, _ error) {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = cluster.Errorf(cluster.Invalid, "The folder %s doesn't exist on the server. Check the path, and that its disk is connected.", dir)
	case errors.Is(err, syscall.ENOTDIR):
		err = cluster.Errorf(cluster.Invalid, "%s is a file, not a folder.", dir)
	case !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS):
		return explainTarget(backup.Target{}, err)
	case runtime.GOOS == "linux":
		result.Command = cure.AllowBackupFolder.Commands(dir)[0]
		err = cluster.Errorf(cluster.Forbidden, "The service isn't allowed to write to %s. Run this command on the server, which restarts the service, then try again.", dir)
	default:
		err = cluster.Errorf(cluster.Forbidden, "The service isn't allowed to write to %s. Change the folder's permissions, or choose another folder.", dir)
	}
	return result, err
}

// resolveLinks follows the symbolic links in the part of path that exists.
func resolveLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolveLinks(parent), filepath.Base(path))
	}
	return path
}

// isSameDisk reports whether two folders exist on one file system.
func isSameDisk(a, b string) bool {
	var first, second syscall.Stat_t
	return syscall.Stat(a, &first) == nil && syscall.Stat(b, &second) == nil && first.Dev == second.Dev
}

func isTemporary(path string) bool {
	return within(resolveLinks(path), resolveLinks("/tmp")) || within(resolveLinks(path), resolveLinks("/var/tmp"))
}

func within(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// allow refuses a change that would cut off files whose only copy is in the bucket.
func (m *Manager) allow(ctx context.Context, _, next connections.Values) error {
	s, err := m.session()
	if err != nil || m.overridden() {
		return err
	}
	if _, err := s.audit(ctx, inventoryAge); err != nil { // brings the list of those files up to date
		return err
	}
	cfg := m.cfg
	if next != nil {
		target, keys, err := m.target(next)
		if err != nil {
			return err
		}
		cfg = m.configFor(target, keys)
	}
	note, _, err := unreadableFiles(ctx, cfg)
	if err != nil || len(note.Files) == 0 {
		return err
	}
	return cluster.Errorf(cluster.Conflict, "Nothing was changed, because the current bucket holds the only copy of %s. First turn off “Move older files to the backup bucket” on the Storage page, and wait until the files are back on the server.", english.Plural(len(note.Files), "file", ""))
}
