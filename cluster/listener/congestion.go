package listener

import "net"

// UseBBR switches a connection from another machine to BBR congestion control, if its listener allows that.
// CUBIC, the usual default, starts slowly again after every pause, which costs a distant browser several
// round trips for each video. BBR keeps its speed, but loses more packets when many connections start at once.
func (k *Conn) UseBBR() {
	if k.enableBBR != nil && k.usesBBR.CompareAndSwap(false, true) {
		k.enableBBR(k.Conn)
	}
}

func (l *Listener) enableBBR(c net.Conn) {
	tcp, ok := c.(*net.TCPConn)
	if !ok || addressOf(c.RemoteAddr()).IsLoopback() {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { err = setBBR(int(fd)) }) // A closed connection needs nothing.
	if err != nil && l.reportedBBR.CompareAndSwap(false, true) {
		l.log.Warn("BBR congestion control is unavailable, so video starts more slowly far from this server; run modprobe tcp_bbr as root", "err", err)
	}
}
