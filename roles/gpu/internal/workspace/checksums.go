package workspace

import (
	"crypto/sha256"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
)

// protectedFile is a private model that ComfyUI's user can neither write to nor backdate, so that
// its content is the same for as long as its stamp is. The zero value stands for any other file.
type protectedFile struct {
	source string
	stamp  stamp
}

// protectedFrom reports whether an OS user is unable to change a file's content, mode and times.
func protectedFrom(uid int, info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && uid != 0 && int(stat.Uid) != uid && info.Mode().IsRegular() && info.Mode()&0o022 == 0
}

// checksums remembers the SHA-256 of private models. The agent computes each one itself, and keeps
// it only in memory. It is safe for concurrent use.
type checksums struct {
	sums sync.Map // protectedFile to [sha256.Size]byte
}

// compute reads a file unless its checksum is known. A file that has been replaced or cannot be
// read gets none, which only costs a restart.
func (c *checksums) compute(f protectedFile, uid int) {
	if _, known := c.sums.Load(f); known {
		return
	}
	file, err := os.OpenFile(f.source, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }() // It is only read.
	unchanged := func() bool {
		info, err := file.Stat()
		return err == nil && stampOf(info) == f.stamp && protectedFrom(uid, info)
	}
	if !unchanged() {
		return
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err == nil && unchanged() {
		c.sums.Store(f, [sha256.Size]byte(sum.Sum(nil)))
	}
}

// equal reports whether both checksums are known and the same. It reads no file.
func (c *checksums) equal(a, b protectedFile) bool {
	first, known := c.sums.Load(a)
	second, _ := c.sums.Load(b)
	return known && first == second
}

// checksumNamesakes computes the checksums that decide whether the job needs a restart: those of its
// models, and of the files of the same name and size that node packs were given earlier.
func (j *Job) checksumNamesakes() {
	var files []protectedFile
	j.host.mu.Lock()
	for _, f := range j.staged {
		now, earlier := f.protected, j.run.exposure.models[f.path].protected
		if now.source != "" && earlier.source != "" && now != earlier && now.stamp.size == earlier.stamp.size && j.packUse.reaches(f) {
			files = append(files, earlier, now)
		}
	}
	j.host.mu.Unlock()
	for _, f := range files {
		j.host.checksums.compute(f, j.run.UID)
	}
}
