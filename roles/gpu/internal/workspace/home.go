package workspace

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const (
	comfyUIFolder = "ComfyUI" // in a home
	packsFolder   = comfyUIFolder + "/custom_nodes"

	// Larger files are links to a read-only original. The idle home copies more, because ComfyUI
	// serves the packs' web folders from it and does not follow links there.
	maxIdleCopy = 16 << 20
	maxUserCopy = 1 << 20

	// homeLifetime is how long a user's home outlasts their last job.
	homeLifetime = 6 * time.Hour
)

// home is the writable surroundings of one user's jobs. Its fields are guarded by Host.mu.
type home struct {
	dir      string
	account  string // see Job.account
	cacheKey string // separates this user's entries in ComfyUI's caches
	used     time.Time
	linked   map[string]bool // the shared downloads that it has been given
	models   sharedModels    // the shared models that it has been given
}

// createIdleHome builds the home in which ComfyUI starts. It holds a copy of ComfyUI's folder in
// which the node packs, the models folder and the folder itself are writable, as their authors expect.
func (h *Host) createIdleHome(r *run) (err error) {
	t, err := createTree(h.HomeDir(), r.owner())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	if err := errors.Join(t.mkdirAll(packsFolder), t.mkdirAll(comfyUIFolder+"/user")); err != nil {
		return err
	}
	for _, name := range []string{"input", "output", "temp"} {
		if err := t.symlink(path.Join(comfyUIFolder, name), filepath.Join(h.JobDir(), name)); err != nil {
			return err
		}
	}
	for _, step := range []func() error{
		func() error { return copyPacks(t, r.PackDir) },
		func() error { return copyPacks(t, filepath.Join(r.Dir, "custom_nodes")) },
		func() error { return createModelFolders(t) },
		func() error { return copyTopLevel(t, r.Dir) },
	} {
		if err := step(); err != nil {
			return fmt.Errorf("could not copy ComfyUI's folder: %w", err)
		}
	}
	r.idleModels = h.linkSharedModels(t, nil, r.listSharedModels())
	h.downloads.linkInto(t, h.downloads.list(true), map[string]bool{})
	return nil
}

// eachEntry calls visit with each entry of dir that is not in the tree's folder yet. It follows links.
func eachEntry(t tree, folder, dir string, visit func(to, from string, info fs.FileInfo) error) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	for _, entry := range entries {
		to, from := path.Join(folder, entry.Name()), filepath.Join(dir, entry.Name())
		info, err := os.Stat(from)
		if _, taken := t.Lstat(to); err != nil || taken == nil {
			continue
		}
		if err := visit(to, from, info); err != nil {
			return err
		}
	}
	return nil
}

// copyOrLink copies a small file and links to anything else.
func copyOrLink(t tree, to, from string, info fs.FileInfo) error {
	if info.Mode().IsRegular() && (info.Size() <= maxUserCopy && !t.isSecret(info) || strings.HasSuffix(from, ".py")) {
		return t.copyFile(to, os.DirFS(filepath.Dir(from)), filepath.Base(from))
	}
	return t.symlink(to, from)
}

func copyPacks(t tree, dir string) error {
	return eachEntry(t, packsFolder, dir, func(to, from string, info fs.FileInfo) error {
		if !info.IsDir() || strings.HasSuffix(from, ".disabled") {
			return copyOrLink(t, to, from, info)
		}
		return t.mirror(to, from, maxIdleCopy)
	})
}

// createModelFolders creates the folders that node packs expect in every ComfyUI.
func createModelFolders(t tree) error {
	for _, kind := range ModelFolders() {
		if err := t.mkdirAll(path.Join(modelsFolder, kind)); err != nil {
			return err
		}
	}
	return nil
}

// ModelFolders lists the folders in which ComfyUI itself looks for models.
func ModelFolders() []string { return append(workflow.ModelKinds(), "clip", "t2i_adapter", "unet") }

// copyTopLevel copies ComfyUI's top-level modules, which locate its folder by their own real path.
func copyTopLevel(t tree, dir string) error {
	// The list of model folders has paths relative to itself, so ComfyUI is given the original.
	skipped := []string{"__pycache__", "extra_model_paths.yaml"}
	return eachEntry(t, comfyUIFolder, dir, func(to, from string, info fs.FileInfo) error {
		switch name := path.Base(to); {
		case slices.Contains(skipped, name), strings.HasSuffix(name, ".log"):
			return nil
		case name == "web" && info.IsDir(): // Older packs install their scripts here.
			return t.mirror(to, from, maxIdleCopy)
		}
		return copyOrLink(t, to, from, info)
	})
}

// saveTemplate records what the node packs set up while they loaded. It does nothing a second time,
// because a job's threads may have written to the idle folders since.
func (h *Host) saveTemplate(r *run) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.run != r {
		return ErrNotReady
	}
	if r.template != "" {
		return nil
	}
	h.downloads.keep(h.HomeDir(), r.owner(), []period{{r.began.UnixNano(), time.Now().UnixNano()}}, func(string) bool { return true })
	dir := filepath.Join(h.runtime, "template-"+rand.Text())
	t, err := createTree(dir, agentOwner())
	if err != nil {
		return err
	}
	if err := errors.Join(t.mirror(".", h.HomeDir(), 1<<62), t.Close()); err != nil {
		return fmt.Errorf("could not copy the node packs: %w", err)
	}
	r.templateModels = r.idleModels
	r.template, r.folders, r.helpers = dir, subfolders(h.JobDir()), r.process.Children()
	return nil
}

// subfolders lists the folders below dir.
func subfolders(dir string) (found []string) {
	const limit = 200
	_ = fs.WalkDir(os.DirFS(dir), ".", func(at string, entry fs.DirEntry, err error) error { // The function never fails.
		if err == nil && entry.IsDir() && len(found) < limit {
			found = append(found, at)
		}
		return nil
	})
	return found
}

// homeOf returns a user's home, which it creates if necessary. It deletes the home of an earlier
// account with the same username.
func (h *Host) homeOf(r *run, user cluster.User, account string) (*home, error) {
	h.removeHomes(r, func(u cluster.User, home *home) bool { return u == user && home.account != account })
	h.mu.Lock()
	existing, template, models := r.homes[user], r.template, r.templateModels
	if existing != nil {
		existing.used = time.Now()
	}
	h.mu.Unlock()
	if existing != nil {
		return existing, nil
	}
	if template == "" {
		return nil, ErrNotReady
	}
	created := &home{dir: h.newPath("home"), account: account, cacheKey: rand.Text(), used: time.Now(), linked: map[string]bool{}, models: models}
	t, err := createTree(created.dir, r.owner())
	if err == nil {
		err = errors.Join(t.mirror(".", template, maxUserCopy), t.Close())
	}
	h.mu.Lock()
	if h.run != r { // The restart may also have removed the template.
		err = ErrNotReady
	}
	if err == nil && r.homes[user] == nil {
		r.homes[user] = created
	}
	existing = r.homes[user]
	h.mu.Unlock()
	if existing != created {
		h.discard(created.dir)
	}
	if err != nil {
		return nil, fmt.Errorf("could not copy the node packs for a user: %w", err)
	}
	return existing, nil
}

// expireHomes deletes the homes that have not been used since a time.
func (h *Host) expireHomes(r *run, before time.Time) {
	h.removeHomes(r, func(_ cluster.User, home *home) bool { return home.used.Before(before) })
}

// removeHomes deletes the homes that match, except one that is in place for a job.
func (h *Host) removeHomes(r *run, match func(cluster.User, *home) bool) {
	var expired []string
	h.mu.Lock()
	for user, home := range r.homes {
		if match(user, home) && (h.mounted == nil || h.mounted.user != user) {
			expired = append(expired, home.dir)
			delete(r.homes, user)
		}
	}
	h.mu.Unlock()
	for _, dir := range expired {
		h.discard(dir)
	}
}
