package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// courses holds a description of each archived course, as BACKUP.LOCK.age. It includes the archive's
// key, and is encrypted for the recovery key, so it outlasts any rollback of the workshop data. A new
// recovery kit adds a file, and leaves the one for the old kit.
const courses = "archives/courses/"

// putCourses stores the descriptions that this process hasn't stored yet. It can't decrypt the
// existing ones to check them, so each restart replaces them. The caller holds v.mu.
func (v *Vault) putCourses(ctx context.Context, byBackup map[string][]byte, lock string) error {
	lockSum := sha256.Sum256([]byte(lock))
	for backup, description := range byBackup {
		name := courses + backup + "." + hex.EncodeToString(lockSum[:8]) + sealedEnd
		if v.storedCourses[name] {
			continue
		}
		sealed, err := encrypt(description, lock)
		if err == nil {
			err = v.putVerified(ctx, name, sealed)
		}
		if err != nil {
			return err
		}
		v.storedCourses[name] = true
	}
	return nil
}

// OpenCourses returns the descriptions of the archived courses, by the name of their backup. The
// description is nil if it is corrupt, or needs a different key.
func (v *Vault) OpenCourses(ctx context.Context, k Key) (map[string][]byte, error) {
	objects, err := listSizes(ctx, v.shelf, courses)
	if err != nil {
		return nil, err
	}
	byBackup := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		backup, _, _ := strings.Cut(strings.TrimPrefix(name, courses), ".")
		if backup == "" || !strings.HasSuffix(name, sealedEnd) || byBackup[backup] != nil {
			continue
		}
		sealed, err := small(ctx, v.shelf, name)
		if err = v.diagnose(ctx, err); ctx.Err() != nil || Unreachable(err) {
			return nil, errors.Join(err, context.Cause(ctx))
		}
		byBackup[backup] = nil
		if r, err := unseal(bytes.NewReader(sealed), k); err == nil {
			if description, err := io.ReadAll(r); err == nil {
				byBackup[backup] = description
			}
		}
	}
	return byBackup, nil
}

func encrypt(data []byte, lock string) ([]byte, error) {
	var sealed bytes.Buffer
	w, err := seal(&sealed, lock)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(data)
	if err = errors.Join(err, w.Close()); err != nil {
		return nil, fmt.Errorf("could not encrypt the archive: %w", err)
	}
	return sealed.Bytes(), nil
}
