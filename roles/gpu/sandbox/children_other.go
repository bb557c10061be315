//go:build !linux && !darwin

package sandbox

// descendants cannot list processes on this system.
func descendants(_, _ int) []int { return nil }
