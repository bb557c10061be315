// Package backup keeps copies of a workshop outside it, in a folder or an S3
// bucket: the table as it was at a moment, every file that it names, and what a
// machine needs to be itself again. It promises that a manifest stands for copies
// that are whole, that a place which is not the one that was prepared gets nothing,
// that copying deletes no file, and that what is secret leaves the machine
// encrypted. It refuses to know the log, and to decide when.
//
//	comfyume-backup.json    whose backups these are, and the lock of what is secret
//	blobs/ab/abcdef...      files, each named by the sha256 of its bytes
//	offloaded/ab/abcdef...  segment checksums of a file that servers may have dropped
//	damaged/abcdef...       marks an offloaded file as corrupt, until it is repaired
//	store.json              the ID by which the workshop data refers to this target
//	tables/N-DIGEST.age     tables, encrypted; N is the last entry of the log in one
//	secrets/DIGEST.age      a machine's own files, encrypted
//	manifests/TIME-N.json   what belongs together; written last
//	archives/               pinned backups, participants' records and descriptions of archived courses
//	generations/ID.json     marks a takeover or a restore
//	drills/last.json        the last proven restore
//	verification.json       progress of background verification
//	running.json            who makes a backup just now
package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/written"
)

// Manifest is one backup.
type Manifest struct {
	Schema   int       `json:"schema_version"`
	Name     string    `json:"name"` // its file without .json
	Workshop string    `json:"workshop"`
	Node     string    `json:"node"` // that made it
	Made     time.Time `json:"made"`
	Index    uint64    `json:"index"` // last entry of the log that is in the table
	Jobs     int       `json:"jobs"`
	Table    Object    `json:"table"`
	Secrets  *Object   `json:"secrets,omitempty"`
	Blobs    []Blob    `json:"blobs"`
	// Files are people's own names for them, USER/output/..., USER/input/... and
	// USER/documents/..., so that a backup can be read without this program.
	Files   []File        `json:"files"`
	Missing []cluster.Ref `json:"missing,omitempty"` // named by the table, and not to be had when it was made
	// Lost are the files that the workshop had marked as lost. The backup is complete without them.
	Lost []File `json:"lost,omitempty"`
	// Generation is the history that Index belongs to. Earlier releases wrote none.
	Generation cluster.Generation `json:"generation,omitzero"`
	Term       uint64             `json:"term,omitempty"`  // of the entry at Index; earlier releases wrote none
	Terms      cluster.Terms      `json:"terms,omitempty"` // the log's earlier terms
	// Follows is when the previous backup reached the target. This one is later, whatever a clock says.
	Follows time.Time `json:"follows,omitzero"`
}

// Object is an encrypted file, as it is stored.
type Object struct {
	File   string `json:"file"` // "tables/7-0123.age"
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
}

// Blob is a file below blobs/.
type Blob struct {
	Ref   cluster.Ref `json:"sha256"`
	Bytes int64       `json:"bytes"`
}

// File is a person's file.
type File struct {
	Path string      `json:"path"`
	Ref  cluster.Ref `json:"sha256"`
	// A full render has its draft's ID, because one person's files are restored without the encrypted table.
	VersionOf string `json:"version_of,omitempty"`
	Unused    bool   `json:"unused,omitempty"` // the take's owner prefers another version
}

// Doc is a person's document that is a row of the table.
type Doc struct {
	Path string
	Data []byte
}

// Bytes is the size of all that belongs to the backup.
func (m *Manifest) Bytes() (n int64) {
	n = m.Table.Bytes
	if m.Secrets != nil {
		n += m.Secrets.Bytes
	}
	for _, b := range m.Blobs {
		n += b.Bytes
	}
	return n
}

// Source is the workshop that is copied.
type Source interface {
	// Write writes the table as it is now and says what is in it.
	Write(ctx context.Context, w io.Writer) (Image, error)
	// Open returns a file of the workshop's; NotFound if nobody has it.
	Open(ctx context.Context, ref cluster.Ref) (blob.File, error)
	// Secrets are files of this machine, by name, that a new machine needs to be it.
	Secrets() (map[string][]byte, error)
}

// Image says what a table holds.
type Image struct {
	Workshop string
	Node     string
	Index    uint64
	Made     time.Time
	Jobs     int
	Refs     []cluster.Ref
	// Offloaded has the sizes of the files that servers may have dropped.
	Offloaded map[cluster.Ref]int64
	Files     []File
	Docs      []Doc
	Courses   map[string][]byte // descriptions of the archived courses, by the name of their backup

	Generation cluster.Generation
	Term       uint64
	Terms      cluster.Terms // before Term
}

// marker says whose backups a place holds.
type marker struct {
	Schema    int      `json:"schema_version"`
	Workshops []string `json:"workshops"`
	Lock      string   `json:"lock"` // age1..., of what is secret
}

// Names in a place of backups.
const (
	markerFile = "comfyume-backup.json"
	blobs      = "blobs/"
	tables     = "tables/"
	secrets    = "secrets/"
	manifests  = "manifests/"
	aside      = "quarantine/"
	schema     = 2
)

func blobName(ref cluster.Ref) string { return blobs + string(ref[:2]) + "/" + string(ref) }

// Config of a Vault.
type Config struct {
	Target Target
	// Lock that the place must have, if it is known: one that somebody else put there
	// would let them read what is secret.
	Lock string
	// Owner is this machine's id: what it left behind when it broke off keeps it from
	// nothing. One process of a machine at a time uses a place.
	Owner  string
	Logger *slog.Logger
	// Progress, if set, is called as Rehearse reaches each file.
	Progress func(done, total int)
}

// Vault is a place of backups. All methods are safe for concurrent use.
type Vault struct {
	cfg   Config
	log   *slog.Logger
	shelf shelf
	mu    sync.Mutex // one run at a time

	storedCourses map[string]bool // see putCourses

	segments  segmentCache
	breaker   breaker
	uploading sync.Map // see putBlob
	// quarantining keeps a file from being marked as offloaded while it is being quarantined.
	quarantining sync.RWMutex

	read struct {
		sync.Mutex
		at      map[string]time.Time // objects, when they were last read and found whole
		damaged map[string]bool
		heads   map[string]Head
		newest  *Manifest // the last one written, or read for background verification
	}
	sealed struct { // the secrets that were stored last, and as what
		sum    string
		object *Object
	}
}

// New names a place; it looks at nothing yet.
func New(cfg Config) (*Vault, error) {
	log := cfg.Logger.With("component", "backup")
	s, err := cfg.Target.shelf(log)
	if err != nil {
		return nil, err
	}
	v := &Vault{cfg: cfg, log: log, shelf: s, storedCourses: map[string]bool{}}
	v.read.at, v.read.damaged, v.read.heads = map[string]time.Time{}, map[string]bool{}, map[string]Head{}
	return v, nil
}

// Place is where it is, for people.
func (v *Vault) Place() string { return v.cfg.Target.String() }

// Target is where it is.
func (v *Vault) Target() Target { return v.cfg.Target }

// Prepare makes an empty place, or one that has backups, one for the workshop's, to
// be locked with lock if it has none yet. It returns the lock that it has.
func (v *Vault) Prepare(ctx context.Context, workshop, lock string) (string, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	m, err := v.marker(ctx)
	switch code := cluster.CodeOf(err); {
	case err == nil:
	case code != cluster.NotFound:
		return "", err
	default:
		if err := v.checkEmpty(ctx); err != nil {
			return "", err
		}
	}
	fresh := m.Lock == ""
	if fresh { // A new target has no key to conflict with, even if the caller has just replaced its own.
		m.Lock, v.sealed.sum = lock, ""
	} else if err := v.locked(m); err != nil {
		return "", err
	}
	if known := slices.Contains(m.Workshops, workshop); !known || m.Schema != schema || fresh {
		m.Schema = schema
		if !known {
			m.Workshops = append(m.Workshops, workshop)
		}
		if err := v.putSmall(ctx, markerFile, m); err != nil {
			return "", err
		}
	}
	v.cfg.Lock = m.Lock
	return m.Lock, nil
}

// locked compares the lock of a place with the one that this machine knows.
func (v *Vault) locked(m marker) error {
	if v.cfg.Lock != "" && m.Lock != v.cfg.Lock {
		if v.cfg.Target.fromForm {
			return cluster.Errorf(cluster.Conflict, "%s is set up for a different recovery kit, so nothing was written. Create a new kit on the Connections page", v.Place())
		}
		return cluster.Errorf(cluster.Conflict, "%s is encrypted with a different key from the one this machine uses, so nothing was written. If you meant to change the key, %s", v.Place(), cure.BackupNewKit.Say())
	}
	return nil
}

// Relock gives the place another lock: what is stored from now on needs its key.
func (v *Vault) Relock(ctx context.Context, lock string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	m, err := v.marker(ctx)
	if err != nil {
		return err
	}
	m.Lock = lock
	if err := v.putSmall(ctx, markerFile, m); err != nil {
		return err
	}
	v.cfg.Lock, v.sealed.sum = lock, ""
	return nil
}

// putSmall stores a value as JSON and reads it back.
func (v *Vault) putSmall(ctx context.Context, name string, value any) error {
	raw, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return fmt.Errorf("could not write %s: %w", name, err)
	}
	return v.putVerified(ctx, name, append(raw, '\n'))
}

// putVerified stores a small object and reads it back.
func (v *Vault) putVerified(ctx context.Context, name string, raw []byte) error {
	sum := sha256.Sum256(raw)
	if err := v.shelf.Put(ctx, name, bytes.NewReader(raw), int64(len(raw)), hex.EncodeToString(sum[:])); err != nil {
		return err
	}
	again, err := small(ctx, v.shelf, name)
	if Unreachable(err) {
		return err
	}
	if err == nil && !bytes.Equal(again, raw) {
		err = errors.New("the contents differ")
	}
	if err != nil {
		return cluster.Errorf(cluster.Internal, "could not verify %s after writing it to %s (%v)", name, v.Place(), err)
	}
	return nil
}

// marker reads whose place it is.
func (v *Vault) marker(ctx context.Context) (marker, error) {
	var m marker
	raw, err := small(ctx, v.shelf, markerFile)
	if cluster.CodeOf(err) == cluster.NotFound {
		if v.cfg.Target.fromForm {
			return m, cluster.Errorf(cluster.NotFound, "%s contains no backups. Check that its disk is connected. If it was emptied, create a new recovery kit on the Connections page", v.Place())
		}
		return m, cluster.Errorf(cluster.NotFound, "%s contains no backups. If it had backups before, check that it is mounted. If this is a new location, %s", v.Place(), cure.BackupInit.Say())
	}
	if err != nil {
		return m, err
	}
	if err = json.Unmarshal(raw, &m); err != nil {
		err = errors.New(cluster.MessageOf(written.JSONError(raw, err)))
	} else if m.Schema < 1 || m.Schema > schema {
		err = fmt.Errorf("unsupported backup format %d", m.Schema)
	}
	if err != nil {
		return m, cluster.Errorf(cluster.Conflict, "%s in %s is corrupt or from a newer version of ComfyuME (%v), so nothing was written", markerFile, v.Place(), err)
	}
	return m, nil
}

// Lock is that of the place.
func (v *Vault) Lock(ctx context.Context) (string, error) {
	m, err := v.marker(ctx)
	return m.Lock, err
}
