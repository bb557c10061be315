package picture

import (
	"errors"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// readerName is how a process that reads a picture is called.
const readerName = "comfyume-picture"

// What a reader is asked for, and how it ends when there is no answer.
const (
	opPreview = "preview"
	opSmall   = "small"
	opDisplay = "display"
	opColours = "colours"
	opAlpha   = "alpha"
	opMasked  = "masked"
	opPixels  = "pixels"

	codeUnreadable = 10
	codeTooMuch    = 11
	codeSizes      = 12
	codeNoHEIF     = 13
)

// Main must be called first of all by every binary that has pictures read here. In a
// process that was started as a reader it never returns.
func Main() {
	if len(os.Args) == 0 || os.Args[0] != readerName {
		prepared.Store(true)
		return
	}
	out, err := answer(os.Args[1:], os.Stdin)
	if err == nil {
		_, err = os.Stdout.Write(out)
	}
	switch {
	case err == nil:
		os.Exit(0)
	case errors.Is(err, ErrTooMuch):
		os.Exit(codeTooMuch)
	case errors.Is(err, ErrSizes):
		os.Exit(codeSizes)
	case errors.Is(err, ErrNoHEIF):
		os.Exit(codeNoHEIF)
	}
	os.Exit(codeUnreadable)
}

// bound lets the system end this process when it takes too much, also when nobody is
// left who would.
func bound(memory int64, work time.Duration) {
	debug.SetMemoryLimit(memory / 4 * 3)                            // from there on garbage is collected at once
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // of all processes this one goes first
	_ = syscall.Setpgid(0, 0)
	_ = syscall.Setpriority(syscall.PRIO_PGRP, 0, 10) // all threads; what people wait for goes first
	seconds := uint64(work.Seconds())                 // of all cores together
	_ = syscall.Setrlimit(syscall.RLIMIT_CPU, &syscall.Rlimit{Cur: seconds, Max: seconds})
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return // not Linux, which alone counts what is mapped
	}
	_, rest, _ := strings.Cut(string(status), "\nVmData:")
	kib, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	if have, err := strconv.ParseUint(kib, 10, 64); err == nil {
		_ = syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: have<<10 + uint64(memory), Max: have<<10 + uint64(memory)})
	}
}

// answer does what a reader is asked for: args are how much memory and CPU time it may take, what,
// how, and the sizes of the pictures that follow each other in in.
func answer(args []string, in io.Reader) ([]byte, error) {
	if len(args) < 5 {
		return nil, ErrUnreadable
	}
	memory, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil {
		return nil, ErrUnreadable
	}
	work, err := time.ParseDuration(args[1])
	if err != nil {
		return nil, ErrUnreadable
	}
	bound(memory, work)
	var raws [][]byte
	for _, text := range args[4:] {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 || n > MaxBytes {
			return nil, ErrTooMuch
		}
		raw := make([]byte, n)
		if _, err := io.ReadFull(in, raw); err != nil {
			return nil, ErrUnreadable
		}
		raws = append(raws, raw)
	}
	return convert(args[2], args[3], raws)
}
