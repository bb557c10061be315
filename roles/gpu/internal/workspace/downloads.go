package workspace

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// downloadStore keeps the weights that node packs download, so that they are fetched once for all
// users and, with a shared volume, for all machines. Files are stored under their path in a home.
//
// A file counts as a download only if it appeared while a node was using the network, and is a
// model file or a configuration file that came with one. Neither that node nor any node upstream
// may take free text or one of the user's files. Everything else stays in its user's home.
type downloadStore struct {
	local, share string
	log          *slog.Logger

	mu      sync.Mutex
	copying sync.WaitGroup
	cancels []context.CancelFunc
}

// download is one stored file or link.
type download struct {
	store, path string
	size        int64
	link        bool
}

// partialPrefix begins the names of files that are still being copied.
const partialPrefix = ".comfyume-partial-"

// list returns what is stored on this machine and, if asked, on the shared volume.
func (s *downloadStore) list(withShare bool) (found []download) {
	stores := []string{s.local}
	if withShare && s.share != "" {
		stores = append(stores, s.share)
	}
	for _, store := range stores {
		// What cannot be listed is downloaded again.
		_ = fs.WalkDir(os.DirFS(store), ".", func(at string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasPrefix(entry.Name(), partialPrefix) {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				found = append(found, download{store, at, info.Size(), entry.Type() == fs.ModeSymlink})
			}
			return nil
		})
	}
	return found
}

// linkInto adds downloads to a home, unless linked says that it has had them or it has its own.
func (s *downloadStore) linkInto(home tree, downloads []download, linked map[string]bool) {
	const maxCopy = 64 << 10 // Libraries rewrite their small bookkeeping files.
	for _, d := range downloads {
		if linked[d.path] {
			continue
		}
		linked[d.path] = true
		if inPack, ok := strings.CutPrefix(d.path, packsFolder+"/"); ok {
			pack, _, _ := strings.Cut(inPack, "/")
			if _, err := home.Lstat(path.Join(packsFolder, pack)); err != nil {
				continue // That pack is in another environment.
			}
		}
		var err error
		switch target := filepath.Join(d.store, d.path); {
		case d.link:
			if target, err = os.Readlink(target); err == nil {
				err = home.symlink(d.path, target)
			}
		case d.size <= maxCopy:
			err = home.copyFile(d.path, os.DirFS(d.store), d.path)
		default:
			err = home.symlink(d.path, target)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			s.log.Warn("could not reuse a file downloaded by a node pack", "err", err)
		}
	}
}

// keep moves the downloads of some periods from a home into the store, and leaves links in their
// place. installed reports whether a folder of the home came with ComfyUI or a pack.
func (s *downloadStore) keep(homeDir string, o owner, periods []period, installed func(folder string) bool) {
	if len(periods) == 0 {
		return
	}
	home, err := openTree(homeDir, o)
	if err != nil {
		return // The job removed its own home.
	}
	defer func() { _ = home.Close() }() // Nothing is buffered.
	var kept []download
	for _, p := range periods[:min(len(periods), 100)] {
		for _, name := range downloadedDuring(home, homeDir, p, installed) {
			d, err := s.take(home, homeDir, name)
			if err != nil {
				s.log.Warn("could not cache a node pack's downloaded file for other users", "err", err)
			} else if d.path != "" {
				kept = append(kept, d)
			}
		}
	}
	s.linkInto(home, kept, map[string]bool{})
	if len(kept) > 0 && s.share != "" {
		s.copyToShare(kept)
	}
}

// downloadedDuring lists the downloads of a period. Hugging Face's cache names a file only in a link
// to it, so a link brings the new files that it leads to. A link to an older file is left out.
func downloadedDuring(home tree, homeDir string, p period, installed func(folder string) bool) (found []string) {
	changed := changedDuring(home, homeDir, p)
	for _, name := range selectDownloads(changed, installed) {
		var chain []string
		for slices.Contains(changed, name) && !slices.Contains(chain, name) {
			chain = append(chain, name)
			target, err := home.Readlink(name)
			if err != nil { // It is the file itself.
				found = append(found, chain...)
				break
			}
			name = path.Join(path.Dir(name), target)
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// changedDuring lists the files of the home's owner, and the links between them, that last changed in a period.
func changedDuring(home tree, homeDir string, p period) (found []string) {
	_ = fs.WalkDir(nonBlocking{home.Root}, ".", func(at string, entry fs.DirEntry, err error) error { // The function never fails.
		var stat unix.Stat_t
		if err != nil || entry.IsDir() || unix.Lstat(filepath.Join(homeDir, at), &stat) != nil {
			return nil
		}
		if changed := stat.Ctim.Nano(); changed <= p[0] || changed > p[1] || int(stat.Uid) != home.owner.uid {
			return nil
		}
		if info, err := home.Stat(at); err == nil && info.Mode().IsRegular() { // fails for a link that leaves the home
			found = append(found, at)
		}
		return nil
	})
	return found
}

// selectDownloads picks the model files, and the configuration files in a new folder that holds one.
func selectDownloads(changed []string, installed func(folder string) bool) (selected []string) {
	newFolder := func(name string) (top string) {
		// Every library has its own folder in .cache.
		for dir := path.Dir(name); dir != "." && dir != ".cache" && !installed(dir); dir = path.Dir(dir) {
			top = dir
		}
		return top
	}
	isWeights := func(name string) bool {
		return workflow.IsModel(path.Base(name)) || slices.Contains([]string{".pkl", ".engine", ".task", ".tflite"}, path.Ext(name))
	}
	// Hugging Face's cache has files without an extension.
	companions := []string{"", ".jinja", ".json", ".md", ".metadata", ".model", ".py", ".tiktoken", ".txt", ".yaml", ".yml"}
	withWeights := map[string]bool{}
	for _, name := range changed {
		if isWeights(name) {
			withWeights[newFolder(name)] = true
		}
	}
	delete(withWeights, "")
	for _, name := range changed {
		if isWeights(name) || slices.Contains(companions, path.Ext(name)) && withWeights[newFolder(name)] {
			selected = append(selected, name)
		}
	}
	return selected
}

// take moves one file or link into the local store. If the store has one of that name, it returns
// the zero download. No job can reach the home at this point, so plain paths are safe.
func (s *downloadStore) take(home tree, homeDir, name string) (download, error) {
	from, to := filepath.Join(homeDir, name), filepath.Join(s.local, name)
	if _, err := os.Lstat(to); err == nil {
		return download{}, nil
	}
	info, err := home.Lstat(name)
	if err != nil {
		return download{}, err
	}
	store, err := openTree(s.local, agentOwner())
	if err != nil {
		return download{}, err
	}
	if err := errors.Join(store.mkdirAll(path.Dir(name)), store.Close()); err != nil {
		return download{}, err
	}
	d := download{s.local, name, info.Size(), info.Mode().Type() == fs.ModeSymlink}
	if err := home.Lchown(name, store.owner.uid, store.owner.gid); err != nil {
		return download{}, err
	}
	if !d.link {
		if err := home.Chmod(name, 0o444); err != nil {
			return download{}, err
		}
	}
	return d, os.Rename(from, to)
}

// copyToShare copies downloads to the shared volume in the background.
func (s *downloadStore) copyToShare(downloads []download) {
	ctx, cancel := context.WithCancel(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancels = append(s.cancels, cancel)
	s.copying.Go(func() {
		for _, d := range downloads {
			if err := s.publish(ctx, d); err != nil {
				s.log.Warn("could not copy a node pack's downloaded file to the shared volume; the next machine will download it again", "err", err)
				return
			}
		}
	})
}

func (s *downloadStore) publish(ctx context.Context, d download) (err error) {
	if err := os.MkdirAll(s.share, 0o755); err != nil {
		return err
	}
	share, err := openTree(s.share, agentOwner())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, share.Close()) }()
	if _, err := share.Lstat(d.path); err == nil {
		return nil
	}
	from := filepath.Join(d.store, d.path)
	if d.link {
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return share.symlink(d.path, target)
	}
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // It is only read.
	partial := path.Join(path.Dir(d.path), partialPrefix+rand.Text())
	if err := share.write(partial, contextReader{ctx, file}, 0o444, time.Now()); err != nil {
		return err
	}
	return share.Rename(partial, d.path)
}

// stop waits briefly for copies to the shared volume, then abandons them.
func (s *downloadStore) stop() {
	const grace = 5 * time.Second
	done := make(chan struct{})
	go func() { s.copying.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(grace):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, cancel := range s.cancels {
		cancel()
	}
	s.cancels = nil
}

// contextReader stops reading when its context ends.
type contextReader struct {
	ctx  context.Context
	from io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	return r.from.Read(p)
}
