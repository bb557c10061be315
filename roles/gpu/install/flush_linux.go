package install

import (
	"os"

	"golang.org/x/sys/unix"
)

// flush writes out one file system. All of them would wait for ever for a share that has gone.
func flush(dir string) {
	if f, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(f.Fd())) // a disk that fails says so at the next write
		_ = f.Close()
	}
}
