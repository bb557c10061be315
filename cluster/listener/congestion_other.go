//go:build !linux

package listener

// setBBR does nothing: only Linux has BBR.
func setBBR(int) error { return nil }
