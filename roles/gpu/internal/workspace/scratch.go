package workspace

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
)

// sharedMemory stays writable under Landlock, because CUDA and Python's multiprocessing need it.
const sharedMemory = "/dev/shm"

// scratch remembers what the machine's world-writable folders held before a job.
type scratch struct {
	uid     int
	folders []string
	before  map[string]bool
}

// scratchFolders chooses the folders to clean after a job. If other programs run as ComfyUI's user,
// a new file may be theirs, so /dev/shm is only cleaned after a job that names it.
func scratchFolders(l Launch, namesSharedMemory bool) (folders []string) {
	if l.ExclusiveUser || namesSharedMemory && !l.InProcess {
		folders = append(folders, sharedMemory)
	}
	if l.ExclusiveUser && !l.Landlock {
		folders = append(folders, "/tmp", "/var/tmp")
	}
	return folders
}

func newScratch(uid int, folders []string) scratch {
	s := scratch{uid: uid, folders: folders, before: map[string]bool{}}
	for _, name := range s.entries() {
		s.before[name] = true
	}
	return s
}

func (s scratch) entries() (paths []string) {
	for _, folder := range s.folders {
		entries, _ := os.ReadDir(folder) // Not every system has it.
		for _, entry := range entries {
			paths = append(paths, filepath.Join(folder, entry.Name()))
		}
	}
	return paths
}

// removeLeftovers deletes what ComfyUI's user has created since.
func (s scratch) removeLeftovers(log *slog.Logger) {
	for _, name := range s.entries() {
		if s.before[name] {
			continue
		}
		info, err := os.Lstat(name)
		if err != nil {
			continue
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != s.uid {
			continue
		}
		// In a sticky folder only a file's owner may delete it. If this fails, so will the deletion.
		_ = os.Lchown(name, os.Geteuid(), -1)
		if err := removeTree(name); err != nil {
			log.Warn("could not delete a file that a job left in a shared temporary folder", "folder", filepath.Dir(name))
		}
	}
}
