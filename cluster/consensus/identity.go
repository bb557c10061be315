package consensus

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
)

// Names in a Log's folder.
const (
	identityFile = "identity.json"
	logFolder    = "log"   // raft's store and snapshots
	asideFolder  = "aside" // histories that this node left behind, see Rejoin
)

// identity is who this log is in the cluster. It is written, flushed, before
// anything is done that relies on it; Pending names what a crash may have left
// half done.
type identity struct {
	Cluster    cluster.WorkshopID `json:"cluster"` // "" = no history yet
	Generation cluster.Generation `json:"generation"`
	// Incarnation is new each time the log begins empty: a voter that forgot its
	// votes must never pass for the old one.
	Incarnation string `json:"incarnation"`
	Level       uint32 `json:"level"` // of the table, as far as this node has applied it
	Pending     string `json:"pending,omitempty"`
	Aside       string `json:"aside,omitempty"` // folder that pendingAside fills, or pendingRecover takes back

	Forks []cluster.Fork `json:"forks,omitempty"` // the latest that this server made, oldest first
	Runs  cluster.Runs   `json:"runs,omitempty"`  // the latest in this generation
	Last  Position       `json:"last,omitzero"`   // only in an archived log's identity
}

// What may be half done.
const (
	pendingRecover = "recover" // the configuration has yet to become this node alone
	pendingAside   = "aside"   // the log has yet to be moved aside
	pendingSeed    = "seed"    // the log holds at most a copy of an image, and must be emptied
)

func (i identity) lineage() cluster.Lineage {
	return cluster.Lineage{Cluster: i.Cluster, Generation: i.Generation}
}

// storedIdentity is identity.json.
type storedIdentity struct {
	identity
	Format uint32 `json:"format,omitempty"` // of this file; absent in format 1 files of older releases
	// RequiredLevel is the only version that older releases check, so it also covers the way the
	// log is stored. It is at least the table's level.
	RequiredLevel uint32  `json:"level"`
	TableLevel    *uint32 `json:"table_level,omitempty"` // absent: RequiredLevel
}

// loadIdentity reads identity.json. It returns fs.ErrNotExist if there is none.
func loadIdentity(dir string) (stored storedIdentity, err error) {
	path := filepath.Join(dir, identityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return stored, fmt.Errorf("could not read the replicated log's identity: %w", err)
	}
	// A field of a newer format may not decode, but the format number still does.
	err = json.Unmarshal(b, &stored)
	if stored.Format > identityFormat {
		return stored, folder.NewerFormat(path, uint64(stored.Format), identityFormat)
	}
	if err != nil || len(stored.Incarnation) < 8 {
		return stored, cluster.Errorf(cluster.Invalid, "%s is corrupt. %s", path, cure.ReplaceLog.Say(dir, filepath.Dir(dir)))
	}
	stored.Level = stored.RequiredLevel
	if stored.TableLevel != nil {
		stored.Level = *stored.TableLevel
	}
	return stored, nil
}

// readIdentity reads who this log is, or makes a new one without a history.
func readIdentity(dir string) (identity, error) {
	stored, err := loadIdentity(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return stored.identity, err
	}
	id := identity{Incarnation: randomName(8)}
	return id, id.write(dir)
}

func randomName(bytes int) string {
	raw := make([]byte, bytes)
	_, _ = rand.Read(raw) // never fails: crypto/rand ends the program instead
	return hex.EncodeToString(raw)
}

// write keeps the identity: whole or not at all.
func (i identity) write(dir string) error { return i.writeRequiring(dir, storeLevel) }

// writeRequiring writes the identity so that releases below a data format level refuse the folder.
// It leaves the file alone if it is already up to date.
func (i identity) writeRequiring(dir string, level uint32) error {
	stored := storedIdentity{identity: i, Format: identityFormat, RequiredLevel: max(i.Level, level)}
	if i.Level < level {
		stored.TableLevel = &i.Level
	}
	raw, err := json.MarshalIndent(stored, "", "  ")
	if err != nil {
		return fmt.Errorf("could not save the replicated log's identity: %w", err)
	}
	raw = append(raw, '\n')
	path := filepath.Join(dir, identityFile)
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, raw) {
		return nil
	}
	if err := folder.Write(path, raw); err != nil {
		return fmt.Errorf("could not save the replicated log's identity: %w", err)
	}
	return nil
}
