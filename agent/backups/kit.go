package backups

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// kitTimeout bounds the creation of a kit, which continues if the browser disconnects.
const kitTimeout = time.Minute

// kitRecord describes the latest recovery kit for the page's target. It has no private key.
type kitRecord struct {
	lock      string // the public key
	spec      string
	server    cluster.NodeID // that created it
	made      int64
	secret    string // digest of the bucket's secret in this kit
	disclosed string // digest of the last secret that was put into any kit
}

func secretDigest(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret))) }

func (m *Manager) storedKit() kitRecord {
	v, readable := m.connections.Values(state.RecoveryKitRow)
	if _, exists := m.host.Workshop.Machine.Connection(state.RecoveryKitRow); exists && !readable {
		// The record's key is lost, but the kit still works for a target that has its public key.
		lock, _ := readOwn(m.cfg.StateDir, lockFile) // Without it, the page asks for a new kit.
		return kitRecord{lock: lock}
	}
	made, _ := strconv.ParseInt(v["made"], 10, 64) // It is 0 if there is no kit.
	return kitRecord{lock: v["lock"], spec: v["spec"], server: cluster.NodeID(v["server"]), made: made, secret: v["secret"], disclosed: v["disclosed"]}
}

// recordKit tells every server to encrypt for a new kit's key. It also enters the activity log.
func (m *Manager) recordKit(ctx context.Context, b *Backups, lock string) error {
	secret := secretDigest(b.kitConfig().KeepKeys.Secret)
	disclosed := m.storedKit().disclosed
	if b.kitHasKeys {
		disclosed = secret
	}
	return m.connections.Store(ctx, state.RecoveryKitRow, connections.Values{
		"lock": lock, "spec": b.cfg.BackupTo[0].Spec, "server": string(m.host.ID),
		"made": strconv.FormatInt(time.Now().UnixMilli(), 10), "secret": secret, "disclosed": disclosed,
	})
}

// InheritKit makes this server the one that writes the backups, if that was the server it replaces.
func (m *Manager) InheritKit(ctx context.Context, lost cluster.NodeID) error {
	values, readable := m.connections.Values(state.RecoveryKitRow)
	if !readable || values["server"] != string(lost) {
		return nil
	}
	values = maps.Clone(values)
	values["server"] = string(m.host.ID)
	return m.connections.Store(ctx, state.RecoveryKitRow, values)
}

// needsSecret reports whether the stored secret has been in a kit already. Another kit then
// requires typing it, so that kits can't be used to read it back.
func (k kitRecord) needsSecret(keys backup.Keys) bool {
	return keys.Secret != "" && k.disclosed == secretDigest(keys.Secret)
}

type kitRequest struct {
	Secret string `json:"secret"`
	// Replace confirms that the backups get a new key. It guards against a repeated request.
	Replace bool `json:"replace"`
}

type kitReply struct {
	Kit     string `json:"kit"`
	Warning string `json:"warning,omitempty"`
}

// createKit initialises the page's target with a new key, and returns the only copy of the kit.
func (m *Manager) createKit(ctx context.Context, in kitRequest) (kitReply, error) {
	m.creatingKit.Lock()
	defer m.creatingKit.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kitTimeout)
	defer cancel()
	s, err := m.session()
	if err == nil {
		err = s.core.Newest(ctx)
	}
	if err != nil {
		return kitReply{}, err
	}
	target, keys, ok := m.storedTarget()
	switch last := m.storedKit(); {
	case m.overridden():
		return kitReply{}, cluster.Errorf(cluster.Conflict, "This server's backups are set with --backup-to, so their recovery kit is created on the server.")
	case !ok:
		return kitReply{}, cluster.Errorf(cluster.Conflict, "Connect a bucket or folder first.")
	case last.spec == target.Spec && !in.Replace:
		return kitReply{}, cluster.Errorf(cluster.Conflict, "The recovery kit has already been downloaded. If you don't have it, choose Create a new kit.")
	case last.needsSecret(keys) && secretDigest(connections.Clean(in.Secret)) != last.disclosed:
		return kitReply{}, cluster.Errorf(cluster.Invalid, "That isn't the secret access key that the backups use. If you no longer have it, create a new API token and enter it in the Backups connection first.")
	}
	if _, _, err := backup.Probe(ctx, target, s.workshopIDs()...); err != nil {
		return kitReply{}, cluster.Errorf(cluster.CodeOf(err), "%s", backup.Summarize(err, target))
	}
	b, err := m.backupsFor(target, keys)
	if err != nil {
		return kitReply{}, err
	}
	b.kitHasKeys = true
	out, err := b.initialise(ctx, true)
	if err != nil {
		return kitReply{}, err
	}
	reply := kitReply{Kit: out.Kit}
	if out.Problem != "" { // The target has the new key already, and a commit that timed out may still apply.
		reply.Warning = fmt.Sprintf("Keep this recovery kit, but backups may not be running: the server couldn't finish setting it up (%s). Test a restore with it. If you can't, or the test fails, get another kit.", strings.TrimSuffix(out.Problem, "."))
	}
	m.drilling.forget()
	m.applied(ctx)
	m.retestIfFailed(ctx) // A new kit is the fix for an emptied target.
	return reply, nil
}

// readKit returns the key of a kit, if the kit would restore b's backups as it is. It reads the file
// as a restore does, and its errors never quote it.
func (b *Backups) readKit(ctx context.Context, raw []byte) (backup.Key, error) {
	refuse := func(message string) (backup.Key, error) {
		return backup.Key{}, cluster.Errorf(cluster.Invalid, "%s", message)
	}
	const replace = " Use the original file, or create a new kit."
	kit, err := envfile.Parse(raw, "kit", func(string) bool { return true })
	key, keyErr := backup.ParseKey(kit["COMFYUME_RECOVERY_KEY"])
	switch format := kit["RECOVERY_KIT_FORMAT"]; {
	case err != nil && strings.Contains(string(raw), "COMFYUME_"):
		return refuse("This recovery kit has been reformatted or edited, and a restore couldn't read it." + replace)
	case kit["COMFYUME_RECOVERY_KEY"] == "" && format == "":
		return refuse("This file isn't a recovery kit. Look in your Downloads folder for a file whose name starts with comfyume-recovery-kit.")
	case format != "" && format != "1":
		return refuse("This recovery kit is from a newer version of ComfyuME, or has been edited.")
	case keyErr != nil:
		return refuse("The key in this recovery kit is incomplete or has been changed." + replace)
	}
	specs := strings.Split(cmp.Or(kit["COMFYUME_BACKUP_TO"], kit["COMFYUME_KEEP"]), ",")
	i := slices.IndexFunc(b.cfg.BackupTo, func(t backup.Target) bool { return slices.Contains(specs, t.Spec) })
	lock, err := b.places[max(i, 0)].vault.Lock(ctx)
	switch keys := b.cfg.KeepKeys; {
	case err != nil:
		return backup.Key{}, err
	case lock != key.Lock():
		return refuse("This is an older recovery kit, or one from another workshop. Choose the kit that you downloaded last, or create a new one.")
	case i < 0:
		return refuse("This recovery kit doesn't have the backups' current address. Create a new kit.")
	case b.cfg.BackupTo[i].Bucket() && (kit["R2_ACCESS_KEY_ID"] != keys.ID || secretDigest(kit["R2_SECRET_ACCESS_KEY"]) != secretDigest(keys.Secret)):
		return refuse("This recovery kit doesn't have the bucket's current access keys. Create a new kit.")
	}
	return key, nil
}
