//go:build !linux

package consensus

import (
	"errors"
	"os"
)

// allocateBlocks reports that disk space has to be reserved by writing.
func allocateBlocks(*os.File, int64) bool { return false }

// allocateAhead is not available here: the ballast is the only reserve.
func allocateAhead(*os.File, int64) error { return errors.ErrUnsupported }
