package main

import (
	"runtime/debug"
	"syscall"
)

// abortOnCrash makes a panic, a fatal runtime error or a watchdog signal terminate the process
// with SIGABRT. Go's default is exit code 2, which the systemd unit reserves for invalid settings
// and does not restart. Setting this here rather than in the unit also covers installed units.
//
// Core dumps are disabled first, because the agent's memory holds secrets.
func abortOnCrash() error {
	err := syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
	debug.SetTraceback("crash")
	return err
}
