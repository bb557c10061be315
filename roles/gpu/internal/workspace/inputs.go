package workspace

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// MaxCopiedInput is the size in bytes up to which each job should get its own writable copy of an input.
const MaxCopiedInput = 1 << 20

// stagedFile is a file of the user's in a workspace.
type stagedFile struct {
	path    string // in the workspace
	version string // changes with its content
	model   bool
	cached  string // the read-only copy that it is a hard link to; "" if there is none

	protected protectedFile // the private model that it is a hard link to, if ComfyUI cannot change that
}

// stamp changes when a file is written to or replaced.
type stamp struct {
	size, modified int64
	inode          uint64
}

func stampOf(info fs.FileInfo) stamp {
	s := stamp{size: info.Size(), modified: info.ModTime().UnixNano()}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		s.inode = stat.Ino
	}
	return s
}

// InputPath returns where a job's input belongs in a workspace: "input/a.png" for "a.png", and
// "output/shot/a.png" for "shot/a.png [output]". The path never leaves its folder.
func InputPath(value string) string {
	name, area := workflow.SplitAnnotation(value)
	return cmp.Or(area, "input") + path.Clean("/"+strings.ReplaceAll(name, `\`, "/"))
}

// ContentTime returns the modification time of every copy of some content. Node packs cache by path
// and time, so the time must differ between contents and stay the same between jobs.
func ContentTime(ref cluster.Ref) time.Time {
	const first, span = 946684800, 20 * 365 * 24 * 3600 // from the year 2000, in seconds
	sum := sha256.Sum256([]byte(ref))
	return time.Unix(first+int64(binary.BigEndian.Uint64(sum[:8])%span), 1000*int64(binary.BigEndian.Uint32(sum[8:12])%1_000_000))
}

// CopyInput adds a writable copy of an input.
func (j *Job) CopyInput(in jobs.Input, content io.Reader) error {
	name := InputPath(in.Value)
	return j.added(stagedFile{path: name, version: string(in.Ref)}, j.tree.write(name, content, 0o644, ContentTime(in.Ref)))
}

// LinkInput adds an input as a hard link to a read-only file in InputCache that has its ContentTime.
func (j *Job) LinkInput(in jobs.Input, cached string) error {
	name := InputPath(in.Value)
	return j.added(stagedFile{path: name, version: string(in.Ref), cached: cached}, j.link(name, cached))
}

// link adds a hard link, or a copy if the file is on another file system. ComfyUI cannot reach the
// workspace yet, so plain paths are safe.
func (j *Job) link(name, source string) error {
	if err := j.tree.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	err := os.Link(source, filepath.Join(j.dir, name))
	if err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	return j.tree.copyFile(name, os.DirFS(filepath.Dir(source)), filepath.Base(source))
}

// added records a file that was just created, or returns why it was not.
func (j *Job) added(f stagedFile, err error) error {
	if errors.Is(err, fs.ErrExist) { // The job names it in two ways.
		return nil
	}
	if err != nil {
		return fmt.Errorf("could not add a file to the workspace: %w", err)
	}
	info, err := j.tree.Lstat(f.path)
	if err != nil {
		return err
	}
	j.filesMu.Lock()
	defer j.filesMu.Unlock()
	j.staged, j.known[f.path] = append(j.staged, f), stampOf(info)
	return nil
}

// linkTopLevel makes "clip.mp4" work as well as "input/clip.mp4" for nodes that take a plain path.
func (j *Job) linkTopLevel() error {
	linked := map[string]bool{}
	for _, f := range j.staged {
		below, isInput := strings.CutPrefix(f.path, "input/")
		first, _, _ := strings.Cut(below, "/")
		if !isInput || linked[first] || slices.Contains(areas, first) {
			continue
		}
		linked[first] = true
		if err := j.tree.symlink(first, "input/"+first); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// checkLinkedInputs fails if an earlier job wrote to a cached input, which a ComfyUI that runs as
// root can do despite its mode. The cached copy is deleted, so the next attempt gets a new one.
func (j *Job) checkLinkedInputs() error {
	for _, f := range j.staged {
		if f.cached == "" || j.run.UID != 0 {
			continue
		}
		if info, err := j.tree.Lstat(f.path); err != nil || info.ModTime().Unix() != ContentTime(cluster.Ref(f.version)).Unix() {
			return errors.Join(errors.New("another job changed the cached copy of an input"), os.RemoveAll(f.cached))
		}
	}
	return nil
}
