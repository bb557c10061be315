package backups

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/fxamacker/cbor/v2"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
)

// The list of archived courses holds their keys, so restoring older workshop data must not shorten
// it. Each backup stores the list's entries separately, and a restore adds them to the snapshot.

// The CBOR keys of tables in a snapshot of state.Machine.
const (
	snapshotSettingsKey    = 11
	snapshotCourseKey      = 25
	snapshotConnectionsKey = 30
)

// describeArchives encodes each archived course, by the name of its backup.
func describeArchives(archives []course.Archived) (map[string][]byte, error) {
	byBackup := map[string][]byte{}
	for _, a := range archives {
		raw, err := cluster.Marshal(a)
		if err != nil {
			return nil, fmt.Errorf("could not encode archived course %d: %w", a.Number, err)
		}
		byBackup[a.Backup] = raw
	}
	return byBackup, nil
}

// openForRestore returns the snapshot file to restore, the number of files that stay in the bucket,
// and a warning about anything that is lacking.
func openForRestore(ctx context.Context, cfg *config.Config, v *backup.Vault, m *backup.Manifest, key backup.Key, known []course.Archived) (table []byte, offloaded int, warning string, err error) {
	table, warning, err = openTable(ctx, v, m, key, known)
	if err != nil {
		return nil, 0, "", err
	}
	if n := len(m.Missing); n > 0 {
		warning = strings.TrimSpace(fmt.Sprintf("%s missing from that backup. %s", english.Plural(n, "file is", "files are"), warning))
	}
	warning = strings.TrimSpace(warning + " " + backup.DescribeLost(m.Head().Lost, maxListedLost))
	table, offloaded, absent, err := leaveOffloaded(ctx, cfg, v, m, table)
	return table, offloaded, strings.TrimSpace(warning + " " + absent), err
}

// openTable returns a backup's snapshot file, with the known archives and those in the target added.
// The warning names any archives that are still left out.
func openTable(ctx context.Context, v *backup.Vault, m *backup.Manifest, key backup.Key, known []course.Archived) (table []byte, warning string, err error) {
	if table, err = v.OpenTable(ctx, m, key); err != nil {
		return nil, "", err
	}
	descriptions, err := v.OpenCourses(ctx, key)
	if err != nil || len(descriptions)+len(known) == 0 {
		return table, "", err
	}
	archives := slices.Clone(known)
	for name, raw := range descriptions {
		var a course.Archived
		if cluster.Unmarshal(raw, &a) == nil && a.Backup == name {
			archives = append(archives, a)
		}
	}
	file := bytes.NewReader(table)
	im, err := consensus.ReadImage(file)
	if err != nil {
		return nil, "", err
	}
	body, listed, err := AddArchives(io.LimitReader(file, im.Size), archives)
	if err != nil {
		return nil, "", err
	}
	im.Size = int64(len(body))
	var out bytes.Buffer
	if err := consensus.WriteImage(&out, im, bytes.NewReader(body)); err != nil {
		return nil, "", err
	}
	var unlisted []string
	for name := range descriptions {
		if !hasArchive(listed, name) {
			unlisted = append(unlisted, name)
		}
	}
	if len(unlisted) > 0 {
		slices.Sort(unlisted)
		warning = fmt.Sprintf("Some archived courses are left out, because they need a different recovery kit or their description is corrupt (backup %s). %s", strings.Join(unlisted, ", "), cure.ArchiveOtherKit.Say())
	}
	return out.Bytes(), warning, nil
}

// AddArchives returns a snapshot's state with the archives that it lacks appended to its list, oldest
// first, and that list. The other tables are copied without being decoded.
func AddArchives(snapshot io.Reader, archives []course.Archived) ([]byte, []course.Archived, error) {
	var tables map[uint64]cbor.RawMessage
	var t course.Table
	err := cluster.NewDecoder(snapshot).Decode(&tables)
	if raw := tables[snapshotCourseKey]; err == nil && raw != nil {
		err = cluster.Unmarshal(raw, &t)
	}
	if err != nil || len(tables) == 0 {
		return nil, nil, cluster.Errorf(cluster.Invalid, "the snapshot is incomplete or corrupt, or was written by a newer version of ComfyuME")
	}
	byAge := func(a, b course.Archived) int { return cmp.Compare(a.At, b.At) }
	for _, a := range slices.SortedStableFunc(slices.Values(archives), byAge) {
		if !hasArchive(t.Archives, a.Backup) {
			a.Number = int64(len(t.Archives)) + 1
			t.Archives = append(t.Archives, a)
		}
	}
	var body []byte
	if tables[snapshotCourseKey], err = cluster.Marshal(t); err == nil {
		body, err = cluster.Marshal(tables)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("could not add the archived courses to the snapshot: %w", err)
	}
	return body, t.Archives, nil
}

// AddConnections returns a snapshot's state with the given connections in place of those with the same
// names. Older keys may have been revoked, and without Verda's, rented machines would bill unnoticed.
func AddConnections(snapshot []byte, current []state.Connection) ([]byte, error) {
	if len(current) == 0 {
		return snapshot, nil
	}
	var tables map[uint64]cbor.RawMessage
	var rows []state.Connection
	err := cluster.NewDecoder(bytes.NewReader(snapshot)).Decode(&tables)
	if raw := tables[snapshotConnectionsKey]; err == nil && raw != nil {
		err = cluster.Unmarshal(raw, &rows)
	}
	if err != nil || len(tables) == 0 {
		return nil, cluster.Errorf(cluster.Invalid, "the snapshot is incomplete or corrupt")
	}
	rows = slices.DeleteFunc(rows, func(old state.Connection) bool {
		return slices.ContainsFunc(current, func(c state.Connection) bool { return c.Name == old.Name })
	})
	if tables[snapshotConnectionsKey], err = cluster.Marshal(append(rows, current...)); err == nil {
		snapshot, err = cluster.Marshal(tables)
	}
	if err != nil {
		return nil, fmt.Errorf("could not add the connections to the snapshot: %w", err)
	}
	return snapshot, nil
}

// MarkRestored returns a snapshot's state with state.Settings.RestoredAt set.
func MarkRestored(snapshot []byte, at time.Time) ([]byte, error) {
	var tables map[uint64]cbor.RawMessage
	var settings state.Settings
	err := cluster.NewDecoder(bytes.NewReader(snapshot)).Decode(&tables)
	if raw := tables[snapshotSettingsKey]; err == nil && raw != nil {
		err = cluster.Unmarshal(raw, &settings)
	}
	if err != nil || len(tables) == 0 {
		return nil, cluster.Errorf(cluster.Invalid, "the snapshot is incomplete or corrupt")
	}
	settings.RestoredAt = at.UnixMilli()
	if tables[snapshotSettingsKey], err = cluster.Marshal(settings); err == nil {
		snapshot, err = cluster.Marshal(tables)
	}
	if err != nil {
		return nil, fmt.Errorf("could not record the time of the restore: %w", err)
	}
	return snapshot, nil
}

func hasArchive(archives []course.Archived, backupName string) bool {
	return slices.ContainsFunc(archives, func(a course.Archived) bool { return a.Backup == backupName })
}
