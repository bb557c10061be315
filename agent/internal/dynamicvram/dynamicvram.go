// Package dynamicvram defines the workshop setting that turns off ComfyUI's dynamic VRAM, and decides
// when a machine's errors warrant it.
package dynamicvram

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// The setting and its values.
const (
	Key        = "dynamic-vram"
	On         = "on"
	NoCompiler = "no-compiler"
	Off        = "off"
)

// Unmanaged is suggested in place of a value for a ComfyUI that the agent doesn't start.
const Unmanaged = "unmanaged"

// Values lists the setting's values.
func Values() []string { return []string{On, NoCompiler, Off} }

// Flag returns ComfyUI's argument for a value, or "" if it needs none.
func Flag(value string) string {
	switch value {
	case NoCompiler:
		return "--disable-comfy-compiler"
	case Off:
		return "--disable-dynamic-vram"
	}
	return ""
}

// Errors count as repeated when there are repeatedAt of them within window.
const (
	repeatedAt = 2
	window     = time.Hour
)

// Errors holds a machine's recent dynamic VRAM errors. The zero value is ready to use.
type Errors struct {
	mu     sync.Mutex
	recent []failure
}

type failure struct {
	at      time.Time
	message string
	accepts func(flag string) bool
}

// Add records an error. accepts reports whether the ComfyUI that raised it accepts a flag, and is nil if
// the agent didn't start that ComfyUI.
func (e *Errors) Add(message string, accepts func(flag string) bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expire()
	e.recent = append(e.recent, failure{time.Now(), message, accepts})
}

// Reset forgets all errors.
func (e *Errors) Reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.recent = nil
}

func (e *Errors) expire() {
	e.recent = slices.DeleteFunc(e.recent, func(f failure) bool { return time.Since(f.at) > window })
}

// Repeated returns the latest message if errors have repeated, or else "". suggestion is the value that
// should stop them, Unmanaged, or "" if this ComfyUI has no flag for that.
func (e *Errors) Repeated() (message, suggestion string) {
	e.mu.Lock()
	e.expire()
	recent := slices.Clone(e.recent)
	e.mu.Unlock()
	if len(recent) < repeatedAt {
		return "", ""
	}
	last := recent[len(recent)-1]
	onlyCompiler := !slices.ContainsFunc(recent, func(f failure) bool { return !strings.Contains(f.message, "memory compile error") })
	switch {
	case last.accepts == nil:
		suggestion = Unmanaged
	case onlyCompiler && last.accepts(Flag(NoCompiler)):
		suggestion = NoCompiler
	case last.accepts(Flag(Off)):
		suggestion = Off
	}
	return last.message, suggestion
}
