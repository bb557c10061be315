package invite

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// A saved setup script downloads one exact binary and checks its SHA-256. So that it still works
// after an upgrade, the gateway archives every binary that it has offered, named by that digest.

// archiveFor is the longest that a Tailscale auth key, and so a script, can be valid.
const archiveFor = 90 * 24 * time.Hour

func archiveDir(stateDir string) string { return filepath.Join(stateDir, "agents") }

// ArchiveInstalled archives the binaries that the agent installed at a path has been offering.
// Releases up to data format 7 don't archive their own, so an upgrade does it for them.
func ArchiveInstalled(stateDir, installed string) error {
	for _, path := range pathsBeside(installed) {
		sum, err := wheels.Sum(path)
		if err == nil {
			err = archiveBinary(archiveDir(stateDir), path, sum, time.Now())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// offer archives the current binaries and returns their digests, also if archiving fails.
func (b *Binaries) offer() (digests map[string]string, err error) {
	digests = b.ForGPUs()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, sum := range digests { // A standby can't restore one that expires below.
		_ = os.Chtimes(filepath.Join(b.archive, sum), time.Time{}, time.Now()) // It may not be archived yet.
	}
	for machine, sum := range digests {
		err = errors.Join(err, archiveBinary(b.archive, paths()[machine], sum, time.Now()))
	}
	return digests, err
}

// Store archives another server's binary.
func (b *Binaries) Store(sum string, content io.Reader) error {
	if !cluster.Ref(sum).Valid() {
		return cluster.Errorf(cluster.Invalid, "%.80q is not a SHA-256 digest", sum)
	}
	if err := copyVerified(content, filepath.Join(b.archive, sum), sum); err != nil {
		return err
	}
	return archiveBinary(b.archive, "", sum, time.Now())
}

// archiveBinary keeps a binary for archiveFor from now, and deletes those that have expired.
func archiveBinary(dir, path, sum string, now time.Time) error {
	target := filepath.Join(dir, sum)
	if _, err := os.Stat(target); err != nil {
		from, err := os.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(copyVerified(from, target, sum), from.Close()); err != nil {
			return err
		}
	}
	if err := os.Chtimes(target, now, now); err != nil {
		return err
	}
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if info, errInfo := file.Info(); errInfo == nil && now.Sub(info.ModTime()) > archiveFor {
			err = errors.Join(err, os.Remove(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

// copyVerified creates target only once all of its content is on disk and has the digest.
func copyVerified(from io.Reader, target, sum string) error {
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	temp := target + ".partial"
	to, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	hash := sha256.New()
	_, err = io.Copy(io.MultiWriter(to, hash), from)
	if err = errors.Join(err, to.Sync(), to.Close()); err == nil && hex.EncodeToString(hash.Sum(nil)) != sum {
		err = errors.New("the binary changed while it was being copied")
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	if err := os.Rename(temp, target); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(target))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
