//go:build !linux

package download

import "os"

func allocate(f *os.File, size int64) error { return f.Truncate(size) }

func writeOut(*os.File, int64, int64) {}
