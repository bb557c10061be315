package listener_test

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/cluster/listener"
	"golang.org/x/sys/unix"
)

func ownAddress(t *testing.T) string {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.To4() != nil && !network.IP.IsLoopback() {
			return network.IP.String()
		}
	}
	t.Skip("this machine has only a loopback address")
	return ""
}

// acceptedWith accepts a connection at host, where the default is Reno. It returns the algorithm after UseBBR, and the log.
func acceptedWith(t *testing.T, host string, bbr bool) (algorithm, logged string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	reno := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { must(unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno")) })
	}}
	reno.SetMultipathTCP(false)
	inner, err := reno.Listen(t.Context(), "tcp", host+":0")
	must(err)
	var log bytes.Buffer
	l := listener.New(inner, listener.Config{BBR: bbr, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer func() { must(l.Close()) }()
	client, err := net.Dial("tcp", l.Addr().String())
	must(err)
	defer func() { must(client.Close()) }()
	server, err := l.Accept()
	must(err)
	defer func() { must(server.Close()) }()
	raw, err := listener.Of(server).Conn.(*net.TCPConn).SyscallConn()
	must(err)
	current := func() (name string) {
		must(raw.Control(func(fd uintptr) { name, err = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION) }))
		must(err)
		return name
	}
	if got := current(); got != "reno" {
		t.Errorf("a new connection uses %s, want the default", got)
	}
	listener.Of(server).UseBBR()
	return current(), log.String()
}

func TestBBRIsForOtherMachines(t *testing.T) {
	if got, _ := acceptedWith(t, "127.0.0.1", true); got != "reno" {
		t.Errorf("a loopback connection uses %s, want the default", got)
	}
	host := ownAddress(t)
	if got, _ := acceptedWith(t, host, false); got != "reno" {
		t.Errorf("with BBR off, a connection uses %s, want the default", got)
	}
	got, logged := acceptedWith(t, host, true)
	if warned := strings.Contains(logged, "modprobe tcp_bbr"); (got == "bbr") == warned {
		t.Errorf("a connection uses %s and the log is %q, want either BBR or a warning", got, logged)
	}
}
