package readahead

import (
	"os"

	"golang.org/x/sys/unix"
)

// resident needs Linux 6.5, and later versions only answer about files that the agent may write.
// Otherwise the range is read, which causes no I/O if it is cached.
func (f modelFile) resident(offset, length int64) bool {
	var stat unix.Cachestat_t
	err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{Off: uint64(offset), Len: uint64(length)}, &stat, 0)
	return err == nil && int64(stat.Cache)*int64(os.Getpagesize()) >= length
}
