package main

import (
	"runtime/debug"
	"syscall"
)

// abortOnCrash makes a panic, a fatal runtime error or a watchdog signal terminate the process
// with SIGABRT. Go's default is exit code 2, after which the systemd units of earlier releases
// do not restart the agent.
//
// Core dumps are disabled first, because the agent's memory holds secrets.
func abortOnCrash() error {
	err := syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
	debug.SetTraceback("crash")
	return err
}
