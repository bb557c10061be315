package workspace

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"

	"github.com/ahelme/comfyume/roles/comfy"
)

// Result is a file that a job wrote.
type Result struct {
	Path string // in the workspace
	// Item has the type "input" or "output". Files outside those folders count as output.
	Item comfy.FileItem
	Node string // that created it; "" if unknown
	Size int64
}

// QueuedPrompts reports whether a job that has ended had queued further prompts.
func (j *Job) QueuedPrompts() bool {
	j.host.mu.Lock()
	defer j.host.mu.Unlock()
	return j.report != nil && j.report.Prompts > 1
}

// ErrNoResult means that the job did not write a file of that name: it is missing, is not a regular
// file, or is an input that the job left unchanged.
var ErrNoResult = errors.New("the job did not create this file")

// Open opens a file that the job wrote, during the job or after it. From then on, Results lists the
// file only if it has changed again.
func (j *Job) Open(name string) (*os.File, int64, error) {
	file, err := j.tree.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.EIO) {
		return nil, 0, err
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrNoResult, err)
	}
	info, err := file.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	j.filesMu.Lock()
	defer j.filesMu.Unlock()
	if !j.isJobsFile(info) || j.known[name] == stampOf(info) && !j.opened[name] {
		return nil, 0, errors.Join(ErrNoResult, file.Close())
	}
	j.known[name], j.opened[name] = stampOf(info), true
	return file, info.Size(), nil
}

// FileNames returns the sorted names of the regular files in one folder, or none if it cannot be read.
func (j *Job) FileNames(folder string) (names []string) {
	entries, _ := fs.ReadDir(nonBlocking{j.tree.Root}, folder) // Results lists what is missed here.
	for _, entry := range entries {
		if entry.Type().IsRegular() {
			names = append(names, entry.Name())
		}
	}
	return names
}

// isJobsFile excludes devices, pipes and hard links to other users' files, which the agent could read.
func (j *Job) isJobsFile(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && info.Mode().IsRegular() && int(stat.Uid) == j.run.UID
}

// Results lists, by path, the new and changed files that have not been opened in their present
// state. It leaves out temporary files and never follows a link. It stops after limit files.
func (j *Job) Results(limit int) (found []Result, err error) {
	writers := map[string]string{}
	j.host.mu.Lock()
	if j.report != nil {
		for node, paths := range j.report.Written {
			for _, name := range paths {
				writers[name] = node
			}
		}
	}
	j.host.mu.Unlock()
	j.filesMu.Lock()
	defer j.filesMu.Unlock()
	err = fs.WalkDir(nonBlocking{j.tree.Root}, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil && name == ".":
			return err
		case err != nil, name == "temp" && entry.IsDir(), name == "tmp" && entry.IsDir():
			return fs.SkipDir
		case len(found) >= limit:
			return fs.SkipAll
		case !entry.Type().IsRegular():
			return nil
		}
		if info, err := j.tree.Lstat(name); err == nil && j.isJobsFile(info) && j.known[name] != stampOf(info) {
			found = append(found, Result{Path: name, Item: resultItem(name), Node: writers[name], Size: info.Size()})
		}
		return nil
	})
	return found, err
}

func resultItem(name string) comfy.FileItem {
	area, below, _ := strings.Cut(name, "/")
	if area != "input" && area != "output" || below == "" {
		area, below = "output", name
	}
	folder, file := path.Split(below)
	return comfy.FileItem{Type: area, Subfolder: strings.TrimSuffix(folder, "/"), Filename: file}
}
