package slowlink

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxQueueing is how long a packet may wait for bandwidth before it is dropped, as in a router.
	maxQueueing = 250 * time.Millisecond
	maxInFlight = 10_000 // packets in one direction
	mtu         = 1500
)

var (
	loopback    = netip.MustParseAddr("127.0.0.1")
	packetLinks atomic.Uint32
)

// PacketLink delays IP packets on a TUN device, so that the kernel's own TCP runs across the link, with whichever
// congestion control a server selects. The default on it is CUBIC, as on Debian and Ubuntu. It needs root.
type PacketLink struct {
	device *os.File
	// Clients connect from near to far. Servers see connections from far to the loopback address.
	near, far netip.Addr
}

// NewPacketLink creates the device. It and its route exist until Close.
func NewPacketLink(config Config) (*PacketLink, error) {
	n := byte(packetLinks.Add(1))
	process := byte(os.Getpid())
	// RFC 2544 reserves 198.18.0.0/15 for benchmarks.
	l := &PacketLink{near: netip.AddrFrom4([4]byte{198, 18, process, n}), far: netip.AddrFrom4([4]byte{198, 19, process, n})}
	name := fmt.Sprintf("slow%d-%d", process, n)
	var err error
	if l.device, err = openTUN(name); err != nil {
		return nil, fmt.Errorf("create a TUN device, which needs root: %w", err)
	}
	if err := l.configure(name); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	go l.forward(config)
	return l, nil
}

func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

func (l *PacketLink) configure(name string) error {
	for _, args := range []string{
		fmt.Sprintf("address add %s/32 dev %s", l.near, name),
		fmt.Sprintf("link set %s up mtu %d txqueuelen %d", name, mtu, maxInFlight),
		fmt.Sprintf("route add %s/32 dev %s congctl cubic", l.far, name),
	} {
		if output, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", args, err, output)
		}
	}
	return os.WriteFile("/proc/sys/net/ipv4/conf/"+name+"/route_localnet", []byte("1"), 0o600)
}

// Dial connects across the link to a server on 127.0.0.1.
func (l *PacketLink) Dial(port uint16) (net.Conn, error) {
	return net.Dial("tcp", netip.AddrPortFrom(l.far, port).String())
}

// Close removes the device.
func (l *PacketLink) Close() error { return l.device.Close() }

type packet struct {
	data    []byte
	arrives time.Time
}

// forward reads packets until the device is closed, and returns each to the kernel when it has crossed the link.
func (l *PacketLink) forward(config Config) {
	up, down := make(chan packet, maxInFlight), make(chan packet, maxInFlight)
	defer close(up)
	defer close(down)
	go l.deliver(up)
	go l.deliver(down)
	upLane, downLane := lane{bitsPerSecond: config.Up}, lane{bitsPerSecond: config.Down}
	for {
		data := make([]byte, mtu)
		n, err := l.device.Read(data)
		if err != nil {
			return
		}
		data = data[:n]
		if !isTCP(data) {
			continue
		}
		queue, bandwidth, destination := up, &upLane, loopback
		if netip.AddrFrom4([4]byte(data[12:16])) == loopback {
			queue, bandwidth, destination = down, &downLane, l.near
		}
		if time.Until(bandwidth.busyUntil) > maxQueueing {
			continue
		}
		readdress(data, l.far, destination)
		sent, _ := bandwidth.reserve(n)
		queue <- packet{data, sent.Add(config.RoundTrip / 2)}
	}
}

func (l *PacketLink) deliver(queue <-chan packet) {
	for p := range queue {
		time.Sleep(time.Until(p.arrives))
		_, _ = l.device.Write(p.data) // TCP repeats a lost packet.
	}
}

// isTCP reports whether data is a TCP segment in an IPv4 packet without options.
func isTCP(data []byte) bool {
	return len(data) >= 40 && data[0] == 0x45 && data[9] == unix.IPPROTO_TCP
}

// readdress replaces a packet's addresses, and updates its IP and TCP checksums as RFC 1624 describes.
func readdress(data []byte, source, destination netip.Addr) {
	var change uint32
	addresses := append(source.AsSlice(), destination.AsSlice()...)
	for i := 0; i < len(addresses); i += 2 {
		change += uint32(^binary.BigEndian.Uint16(data[12+i:])) + uint32(binary.BigEndian.Uint16(addresses[i:]))
	}
	copy(data[12:], addresses)
	for _, checksum := range [][]byte{data[10:], data[36:]} {
		sum := uint32(^binary.BigEndian.Uint16(checksum)) + change
		for sum > 0xffff {
			sum = sum&0xffff + sum>>16
		}
		binary.BigEndian.PutUint16(checksum, ^uint16(sum))
	}
}
