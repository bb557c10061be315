package transfer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/cluster/blob"
)

// downloadJournal is a folder with one empty file for each blob that was downloaded as footage.
// The zero value records nothing.
type downloadJournal string

func (j downloadJournal) add(ref blob.Ref) error {
	if j == "" || !ref.Valid() {
		return nil
	}
	if err := os.MkdirAll(string(j), 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(string(j), string(ref)), nil, 0o600)
}

func (j downloadJournal) remove(ref blob.Ref) error {
	if j == "" || !ref.Valid() {
		return nil
	}
	return ignoreNotExist(os.Remove(filepath.Join(string(j), string(ref))))
}

func (j downloadJournal) list() (refs []blob.Ref, err error) {
	if j == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(string(j))
	for _, entry := range entries {
		if ref := blob.Ref(entry.Name()); ref.Valid() {
			refs = append(refs, ref)
		}
	}
	return refs, ignoreNotExist(err)
}

func (j downloadJournal) clear() error {
	if j == "" {
		return nil
	}
	return os.RemoveAll(string(j))
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
