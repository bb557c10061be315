//go:build !linux

package install

import "syscall"

func flush(string) { _ = syscall.Sync() }
