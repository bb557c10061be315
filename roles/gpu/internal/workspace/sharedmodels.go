package workspace

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const (
	modelsFolder = comfyUIFolder + "/models" // folder_paths.models_dir, in a home

	maxSharedModels = 20_000 // files and folders
)

// sharedModels maps the paths below the model folders to the files that they name, or to "" for a
// folder. It is not changed once it has been listed.
//
// Many node packs read folder_paths.models_dir instead of asking ComfyUI for a model. A home gets real
// folders there and a link for each file, so whatever a pack adds, renames or deletes stays in the home.
type sharedModels map[string]string

// listSharedModels reads the model folders. As in ComfyUI, the first that has a name wins.
func (r *run) listSharedModels() sharedModels {
	found := sharedModels{}
	var skipped []string
	if !r.hasPacks() {
		skipped = ModelFolders() // ComfyUI finds these through its list of model folders.
	}
	for _, dir := range workflow.ModelRoots(slices.Compact(append([]string{filepath.Join(r.Dir, "models")}, r.ModelDirs...))) {
		found.add(dir, ".", skipped, nil)
	}
	return found
}

// hasPacks reports whether ComfyUI loads any custom nodes besides those that it comes with.
func (r *run) hasPacks() bool {
	entries, _ := os.ReadDir(filepath.Join(r.Dir, "custom_nodes")) // The folder is optional.
	return r.PackDir != "" || slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		return !slices.Contains([]string{"__pycache__", "example_node.py.example", "websocket_image_save.py"}, entry.Name())
	})
}

// add lists dir under the name folder. It follows links, except to one of dir's parents.
func (s sharedModels) add(dir, folder string, skipped []string, parents []fs.FileInfo) {
	self, err := os.Stat(dir)
	if err != nil || slices.ContainsFunc(parents, func(parent fs.FileInfo) bool { return os.SameFile(parent, self) }) {
		return
	}
	entries, _ := os.ReadDir(dir) // ComfyUI could not read it either.
	for _, entry := range entries {
		name, from, kind := path.Join(folder, entry.Name()), filepath.Join(dir, entry.Name()), entry.Type()
		if len(s) >= maxSharedModels || slices.Contains(skipped, name) || workflow.IsV1Folder(name) || !isSharedName(entry.Name()) {
			continue
		}
		if kind == fs.ModeSymlink {
			target, errTarget := filepath.EvalSymlinks(from)
			info, errInfo := os.Stat(from)
			if errTarget != nil || errInfo != nil || private.Named(target) {
				continue
			}
			kind = info.Mode().Type()
		}
		switch earlier, taken := s[name]; {
		case kind.IsDir() && earlier == "":
			s[name] = ""
			s.add(from, name, nil, append(parents, self))
		case kind.IsRegular() && !taken:
			s[name] = from
		}
	}
}

// isSharedName rejects the folder of users' own models, hidden files and unfinished downloads.
func isSharedName(name string) bool {
	unfinished := strings.HasSuffix(name, ".part") || strings.HasSuffix(name, ".part.map")
	return !private.Named(name) && !strings.HasPrefix(name, ".") && !unfinished
}

// update changes a home that was given the models in before so that it has these. A model that is new
// replaces a file of the same name. It does as much as it can, because a job may have left anything there.
func (s sharedModels) update(home tree, before sharedModels) (failed error) {
	if maps.Equal(s, before) {
		return nil
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(before))) { // a folder after its contents
		if target, exists := s[name]; exists && target == before[name] || slices.Contains(ModelFolders(), name) {
			continue
		}
		at := path.Join(modelsFolder, name)
		if link, _ := home.Readlink(at); link == before[name] { // Both are "" for a folder.
			_ = home.Remove(at) // A folder stays if a pack has put something in it.
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if target, existed := before[name]; existed && target == s[name] {
			continue
		}
		var err error
		if at := path.Join(modelsFolder, name); s[name] == "" {
			err = home.mkdirAll(at)
		} else if err = home.symlink(at, s[name]); errors.Is(err, fs.ErrExist) && home.Remove(at) == nil {
			err = home.symlink(at, s[name])
		}
		if failed == nil {
			failed = err
		}
	}
	return failed
}

// linkSharedModels updates a home's models, and returns now. A failure affects only packs that need that model.
func (h *Host) linkSharedModels(home tree, before, now sharedModels) sharedModels {
	if err := now.update(home, before); err != nil {
		h.cfg.Logger.Warn("could not link a shared model into the models folder that node packs read", "err", err)
	}
	return now
}

// refreshIdleModels lets node packs list the models that have arrived since ComfyUI started.
func (h *Host) refreshIdleModels(r *run) error {
	now := r.listSharedModels()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.run != r || h.mounted != nil {
		return ErrNotReady
	}
	home, err := openTree(h.HomeDir(), r.owner())
	if err != nil {
		return err
	}
	r.idleModels = h.linkSharedModels(home, r.idleModels, now)
	return home.Close()
}
