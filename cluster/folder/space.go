package folder

import "syscall"

// maxReserve limits the tenth of a disk that downloads leave free for results and the agent.
const maxReserve = 20e9

// Space returns the capacity of the disk that holds path, and the bytes that large downloads may
// still use. Both are 0 if the file system doesn't say.
func Space(path string) (capacity, spare int64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil || s.Blocks == 0 {
		return 0, 0
	}
	inBytes := func(blocks uint64) int64 { return int64(min(blocks*uint64(s.Bsize), 1<<60)) } // Elastic volumes claim 8 EiB.
	capacity = inBytes(s.Blocks)
	return capacity, inBytes(s.Bavail) - min(capacity/10, maxReserve)
}

// HasRoom reports whether a download of size bytes leaves the reserve free, as far as is known.
func HasRoom(path string, size int64) bool {
	capacity, spare := Space(path)
	return capacity == 0 || size <= spare
}
