//go:build !linux

package consensus

import "os"

// allocateBlocks reports that disk space has to be reserved by writing.
func allocateBlocks(*os.File, int64) bool { return false }
