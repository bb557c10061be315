// Package disk is a ComfyUI's three folders for files. It promises that no name of a client
// or of a prompt leads out of them.
package disk

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Folders are the three places for files. Names come from clients and from
// prompts, so every path is made by resolve.
type Folders struct{ Root string }

// Names are those of the folders.
func Names() []string { return []string{"input", "output", "temp"} }

// ErrOutside is met by a name that would leave its folder.
var ErrOutside = errors.New("the path points outside its folder")

// Path is where one of them is.
func (f Folders) Path(folder string) string { return filepath.Join(f.Root, folder) }

// Resolve makes the path of a file, which need not be there.
func (f Folders) Resolve(folder, subfolder, name string) (string, error) {
	if !slices.Contains(Names(), folder) {
		return "", fmt.Errorf("unknown folder %q", folder)
	}
	rel := filepath.Join(filepath.FromSlash(subfolder), filepath.FromSlash(name))
	if filepath.IsAbs(subfolder) || strings.HasPrefix(subfolder, "/") || !filepath.IsLocal(rel) || strings.ContainsRune(rel, 0) {
		return "", fmt.Errorf("invalid file path: %w", ErrOutside)
	}
	return filepath.Join(f.Path(folder), rel), nil
}

// Annotated makes the path of a file as prompts name it: in input unless it ends
// in " [output]" or " [temp]".
func (f Folders) Annotated(name string) (string, error) {
	base, folder := workflow.SplitAnnotation(name)
	if folder == "" {
		folder = "input"
	}
	if strings.HasPrefix(base, "/") {
		return "", fmt.Errorf("invalid file path: %w", ErrOutside)
	}
	return f.Resolve(folder, "", base)
}

// Exists reports whether a prompt's file is there.
func (f Folders) Exists(name string) bool {
	path, err := f.Annotated(name)
	if err != nil {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// List names the files at the top of a folder, newest first.
func (f Folders) List(folder string) ([]string, error) {
	entries, err := os.ReadDir(f.Path(folder))
	if err != nil {
		return nil, fmt.Errorf("could not list %s: %w", folder, err)
	}
	type file struct {
		name string
		at   int64
	}
	var files []file
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !info.Mode().IsRegular() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		files = append(files, file{e.Name(), info.ModTime().UnixNano()})
	}
	slices.SortStableFunc(files, func(a, b file) int {
		switch {
		case a.at > b.at:
			return -1
		case a.at < b.at:
			return 1
		}
		return 0
	})
	names := make([]string, len(files))
	for i, file := range files {
		names[i] = file.name
	}
	return names, nil
}

// Upload stores what a client sent. A file of the same name and content is
// used again; another content gets another name unless it may replace the old.
func (f Folders) Upload(header *multipart.FileHeader, to comfy.Upload) (comfy.UploadResponse, error) {
	file, err := header.Open()
	if err != nil {
		return comfy.UploadResponse{}, fmt.Errorf("could not read the upload: %w", err)
	}
	defer file.Close()
	path, err := f.Resolve(to.Type, to.Subfolder, to.Name)
	if err != nil {
		return comfy.UploadResponse{}, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return comfy.UploadResponse{}, fmt.Errorf("could not store the upload: %w", err)
	}
	name := to.Name
	if !to.Overwrite {
		free, same, err := freeName(filepath.Dir(path), name, io.NewSectionReader(file, 0, header.Size))
		if err != nil {
			return comfy.UploadResponse{}, err
		}
		name = free
		if same {
			return comfy.UploadResponse{Name: name, Subfolder: to.Subfolder, Type: to.Type}, nil
		}
	}
	if err := WriteFrom(filepath.Join(filepath.Dir(path), name), file); err != nil {
		return comfy.UploadResponse{}, fmt.Errorf("could not store the upload: %w", err)
	}
	return comfy.UploadResponse{Name: name, Subfolder: to.Subfolder, Type: to.Type}, nil
}

// freeName finds name, "name (1)" and so on: the first that is free, or that
// holds the same content.
func freeName(dir, name string, content io.Reader) (free string, same bool, err error) {
	ext := filepath.Ext(name)
	stem := strings.TrimSuffix(name, ext)
	sum, err := digest(content)
	if err != nil {
		return "", false, fmt.Errorf("could not read the upload: %w", err)
	}
	for i := 1; ; i++ {
		old, err := os.Open(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			return name, false, nil
		}
		if err != nil {
			return "", false, fmt.Errorf("could not store the upload: %w", err)
		}
		have, err := digest(old)
		if err = errors.Join(err, old.Close()); err != nil {
			return "", false, fmt.Errorf("could not store the upload: %w", err)
		}
		if bytes.Equal(have, sum) {
			return name, true, nil
		}
		name = fmt.Sprintf("%s (%d)%s", stem, i, ext)
	}
}

func digest(r io.Reader) ([]byte, error) {
	h := sha256.New()
	_, err := io.Copy(h, r)
	return h.Sum(nil), err
}

// WriteFile shows a file under its name only when all of it is there.
func WriteFile(path string, content []byte) error { return WriteFrom(path, bytes.NewReader(content)) }

// WriteFrom is WriteFile for content that may not fit in memory.
func WriteFrom(path string, content io.Reader) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), ".part-*")
	if err != nil {
		return err
	}
	_, err = io.Copy(tmp, content)
	if err = errors.Join(err, tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tmp.Name()))
	}
	return nil
}

// NextNumber is one more than the highest number of a prefix's files.
func NextNumber(dir, prefix string) (int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("could not determine the next file number: %w", err)
	}
	highest := 0
	for _, e := range entries {
		rest, ok := strings.CutPrefix(e.Name(), prefix+"_")
		if !ok {
			continue
		}
		digits, _, _ := strings.Cut(rest, "_")
		if n, err := strconv.Atoi(digits); err == nil {
			highest = max(highest, n)
		}
	}
	return highest + 1, nil
}
