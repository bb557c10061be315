//go:build !linux

package sandbox

func blockSockets() bool { return false }
