package sandbox

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// blockSockets keeps the calling thread and the processes that it starts from creating sockets,
// apart from connected pairs. It uses seccomp, because a network namespace is unavailable both to
// the installed service (RestrictNamespaces) and in ordinary containers. It reports whether it worked.
func blockSockets() bool {
	architecture, known := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	if !known {
		return false
	}
	const (
		load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		equal   = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		atLeast = unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K
		mask    = unix.BPF_ALU | unix.BPF_AND | unix.BPF_K
		result  = unix.BPF_RET | unix.BPF_K

		// Offsets in struct seccomp_data.
		callNumber, callArchitecture, secondArgument = 0, 4, 24

		firstX32Call = 0x40000000
		socketType   = 0xf
	)
	allow := unix.SockFilter{Code: result, K: unix.SECCOMP_RET_ALLOW}
	deny := unix.SockFilter{Code: result, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENETUNREACH)}
	// Each comparison either continues with the next instruction or skips it.
	filter := []unix.SockFilter{
		{Code: load, K: callArchitecture},
		{Code: equal, K: architecture, Jt: 1},
		deny,
		{Code: load, K: callNumber},
		{Code: atLeast, K: firstX32Call, Jf: 1},
		deny,
		{Code: equal, K: unix.SYS_SOCKET, Jf: 1},
		deny,
		{Code: equal, K: unix.SYS_IO_URING_SETUP, Jf: 1}, // io_uring can create sockets too.
		deny,
		{Code: equal, K: unix.SYS_SOCKETPAIR, Jt: 1},
		allow,
		{Code: load, K: secondArgument}, // One end of a datagram pair can send to any local socket.
		{Code: mask, K: socketType},
		{Code: equal, K: unix.SOCK_STREAM, Jf: 1},
		allow,
		{Code: equal, K: unix.SOCK_SEQPACKET, Jf: 1},
		allow,
		deny,
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	return errno == 0
}
