//go:build real

package slowlink

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"
)

func TestPacketLinkCarriesTCP(t *testing.T) {
	_, noIP := exec.LookPath("ip")
	_, noTUN := os.Stat("/dev/net/tun")
	if os.Getuid() != 0 || noIP != nil || noTUN != nil {
		t.Skip("optional: needs root, iproute2 and /dev/net/tun")
	}
	const roundTrip = 10 * time.Millisecond
	link, err := NewPacketLink(Config{RoundTrip: roundTrip})
	if errors.Is(err, fs.ErrPermission) {
		t.Skip("optional: needs permission to create a network device")
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = link.Close() }()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	want := make([]byte, 200_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		if server, err := listener.Accept(); err == nil {
			_, _ = server.Write(want)
			_ = server.Close()
		}
	}()

	began := time.Now()
	client, err := link.Dial(netip.MustParseAddrPort(listener.Addr().String()).Port())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	if took := time.Since(began); took < roundTrip {
		t.Errorf("the handshake took %v, less than a round trip", took)
	}
	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d bytes and the error %v, want the %d that were sent", len(got), err, len(want))
	}
}
