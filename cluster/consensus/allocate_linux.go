package consensus

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocateBlocks reserves disk space for an empty file without writing to it, and reports whether
// that worked. It counts the blocks, because a file system may accept the call and reserve nothing.
func allocateBlocks(f *os.File, size int64) bool {
	const statBlockSize = 512
	var stat unix.Stat_t
	fd := int(f.Fd())
	return unix.Fallocate(fd, 0, 0, size) == nil && unix.Fstat(fd, &stat) == nil && stat.Blocks*statBlockSize >= size
}

// allocateAhead reserves disk space for the first size bytes of a file, without changing its
// content or length.
func allocateAhead(f *os.File, size int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size)
}
