package listener

import "net"

// useBBR switches a connection from another machine to BBR. CUBIC, the usual default, starts slowly again after
// every pause, which costs a distant browser several round trips for each image or video. BBR keeps its speed.
func (l *Listener) useBBR(c *net.TCPConn) {
	if peer, ok := c.RemoteAddr().(*net.TCPAddr); !ok || peer.IP.IsLoopback() {
		return
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { err = setBBR(int(fd)) }) // A closed connection needs nothing.
	if err != nil && !l.reportedBBR {
		l.reportedBBR = true
		l.log.Warn("BBR congestion control is unavailable, so video starts more slowly far from this server; run modprobe tcp_bbr as root", "err", err)
	}
}
