//go:build !linux

package sandbox

import "errors"

// CheckLandlock returns why Access cannot be enforced on this machine, or nil if it can.
func CheckLandlock() error { return errors.New("only Linux supports Landlock") }

func (*Access) restrictThread() error { return CheckLandlock() }
