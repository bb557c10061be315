package workspace

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// privateRoot is a folder with users' private files, each at [KIND/]gw-files/ROOM/saved/NAME.
type privateRoot struct {
	dir    string
	target string // the matching folder of a workspace
}

func (h *Host) savedDir() string { return h.cfg.Work + "-saved" }

func (h *Host) privateRoots() []privateRoot {
	roots := []privateRoot{{filepath.Join(h.savedDir(), "output"), "output"}, {filepath.Join(h.savedDir(), "datasets"), "output/datasets"}}
	roots = append(roots, privateRoot{filepath.Join(h.plantedDir(), "models"), "models"}, privateRoot{filepath.Join(h.plantedDir(), "datasets"), "output/datasets"})
	for _, dir := range h.cfg.PrivateModels {
		roots = append(roots, privateRoot{dir, "models"})
	}
	return roots
}

// migrateSaved moves the folders in which earlier releases kept users' saved models and datasets
// out of ComfyUI's reach, and deletes their temporary files.
func (h *Host) migrateSaved() error {
	for _, name := range []string{"output", "datasets"} {
		from, to := filepath.Join(h.cfg.Work, name), filepath.Join(h.savedDir(), name)
		if info, err := os.Lstat(from); err != nil || !info.IsDir() {
			continue
		}
		if _, err := os.Lstat(to); err == nil { // An earlier release has run again since. Both folders are kept.
			to += time.Now().UTC().Format("-20060102-150405")
		}
		if err := errors.Join(makeDir(h.savedDir(), 0o700), os.Rename(from, to)); err != nil {
			return fmt.Errorf("could not move the models saved by an earlier release: %w", err)
		}
	}
	var err error
	for _, name := range []string{"input", "temp", "tmp"} {
		err = errors.Join(err, removeTree(filepath.Join(h.cfg.Work, name)))
	}
	return err
}

// each calls visit for the regular files in the saved folders that match a pattern, with the path
// before the saved folder, the saved folder's path and the path below it.
func (r privateRoot) each(savedPattern string, visit func(kind, saved, name string, info fs.FileInfo) error) error {
	root, err := os.OpenRoot(r.dir)
	if err != nil {
		return nil // The folder appears with the first private model.
	}
	defer func() { _ = root.Close() }() // It is only read.
	files := nonBlocking{root}
	for _, pattern := range []string{savedPattern, "*/" + savedPattern} {
		folders, err := fs.Glob(files, pattern)
		if err != nil {
			return err
		}
		for _, saved := range folders {
			kind, _, _ := strings.Cut(saved, private.Folder)
			err := fs.WalkDir(files, saved, func(at string, entry fs.DirEntry, err error) error {
				if err != nil || !entry.Type().IsRegular() {
					return nil // A model can be removed at any time.
				}
				info, err := root.Lstat(at)
				if err != nil {
					return nil
				}
				return visit(kind, saved, strings.TrimPrefix(at, saved+"/"), info)
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// addPrivateFiles links the user's private models that the graph names into the workspace.
func (j *Job) addPrivateFiles(savedFolder string, mentions []mention) error {
	if err := j.addLUTs(); err != nil {
		return err
	}
	for _, root := range j.host.privateRoots() {
		err := root.each(savedFolder, func(kind, saved, stored string, info fs.FileInfo) error {
			name := private.PlainName(saved, stored)
			if root.target == "models" {
				kind = workflow.ModelKind(strings.TrimSuffix(kind, "/"))
			}
			// Only the name counts: a string such as "loras" must not bring in every model of that kind.
			if !slices.ContainsFunc(mentions, func(m mention) bool { return m.names(stagedFile{path: name, model: true}) }) {
				return nil
			}
			f := stagedFile{path: path.Join(root.target, kind, name), version: fmt.Sprint(stampOf(info)), model: true}
			source := filepath.Join(root.dir, saved, stored)
			err := j.link(f.path, source)
			if linked, statErr := j.tree.Lstat(f.path); statErr == nil && os.SameFile(linked, info) && protectedFrom(j.run.UID, linked) {
				f.protected = protectedFile{source, stampOf(linked)}
			}
			return j.added(f, err)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addLUTs links the LUTs among the job's inputs into the model folder in which node packs look for them.
func (j *Job) addLUTs() error {
	for _, input := range slices.Clone(j.staged) {
		name, ok := strings.CutPrefix(input.path, "input/")
		if !ok || !workflow.IsLUT(name) {
			continue
		}
		f := stagedFile{path: path.Join("models", workflow.LUTFolder, name), version: input.version, model: true}
		if err := j.added(f, j.link(f.path, filepath.Join(j.dir, input.path))); err != nil {
			return err
		}
	}
	return nil
}

// refreshIdle replaces the idle workspace. It holds only empty files: the markers, and one for each
// private model, so that ComfyUI's lists show which inputs would offer them.
func (h *Host) refreshIdle(r *run) error {
	h.mu.Lock()
	folders := r.folders
	h.mu.Unlock()
	fresh, old := h.newPath("idle"), h.newPath("idle")
	defer h.discard(fresh)
	defer h.discard(old)
	t, err := createWorkspace(fresh, r.owner(), folders)
	if err != nil {
		return err
	}
	if err := errors.Join(h.addPlaceholders(t), t.Close()); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.run != r || h.mounted != nil {
		return ErrNotReady
	}
	if err := os.Rename(h.JobDir(), old); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(fresh, h.JobDir())
}

// emptySafetensors is a model without tensors. ComfyUI logs a traceback if it is asked for the
// metadata of an empty file.
const emptySafetensors = "\x02\x00\x00\x00\x00\x00\x00\x00{}"

func (h *Host) addPlaceholders(t tree) error {
	add := func(name string) error {
		if strings.HasSuffix(name, "/") {
			return t.mkdirAll(path.Clean(name))
		}
		content := ""
		if path.Ext(name) == ".safetensors" {
			content = emptySafetensors
		}
		if err := t.write(name, strings.NewReader(content), 0o644, time.Now()); !errors.Is(err, fs.ErrExist) {
			return err
		}
		return nil
	}
	for _, name := range append(inventory.Markers(), inventory.LUTMarker) {
		if err := add(name); err != nil {
			return err
		}
	}
	for _, root := range h.privateRoots() {
		err := root.each(private.Folder+"/*/saved", func(_, saved, name string, _ fs.FileInfo) error {
			if workflow.IsModel(name) && !strings.HasSuffix(root.target, workflow.DatasetFolder) { // ComfyUI recognises a dataset by its file names.
				name = private.PlaceholderName(name)
			}
			return add(path.Join(root.target, saved, name))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
