package listener

import "golang.org/x/sys/unix"

// setBBR selects BBR congestion control for a socket. It fails if the kernel has not loaded tcp_bbr.
func setBBR(fd int) error {
	return unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
}
