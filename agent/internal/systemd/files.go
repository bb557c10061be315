package systemd

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// WriteFile replaces a file atomically and durably, unless it already has this content. It sets
// the permissions in either case, whatever the umask is.
func WriteFile(path string, data []byte, mode fs.FileMode) (changed bool, err error) {
	return replace(path, bytes.NewReader(data), mode)
}

// CopyFile is WriteFile with the content of another file. It can replace a running program, which
// continues to run from the old file.
func CopyFile(from, to string, mode fs.FileMode) (changed bool, err error) {
	source, err := os.Open(from)
	if err != nil {
		return false, err
	}
	defer func() { _ = source.Close() }()
	return replace(to, source, mode)
}

func replace(path string, content io.ReadSeeker, mode fs.FileMode) (changed bool, err error) {
	if hasContent(path, content) {
		return false, os.Chmod(path, mode)
	}
	if _, err := content.Seek(0, io.SeekStart); err != nil {
		return false, err
	}
	temp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return false, fmt.Errorf("write %s: %w", path, err)
	}
	_, err = io.Copy(temp, content)
	if err = errors.Join(err, temp.Chmod(mode), temp.Sync(), temp.Close()); err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		return false, errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(temp.Name()))
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return true, err
	}
	return true, errors.Join(dir.Sync(), dir.Close())
}

func hasContent(path string, content io.Reader) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	have, want := sha256.New(), sha256.New()
	_, errHave := io.Copy(have, file)
	_, errWant := io.Copy(want, content)
	return errHave == nil && errWant == nil && bytes.Equal(have.Sum(nil), want.Sum(nil))
}
