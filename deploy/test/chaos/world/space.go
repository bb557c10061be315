package world

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

// Space says how much this program has to itself.
type Space struct {
	// Apart is true inside network and mount namespaces of its own: nodes can be
	// parted and disks be small.
	Apart bool
	// Why not, for people.
	Why string
}

// portsTried counts the ports that addr has tried, so that no two nodes get the same one.
var portsTried atomic.Int64

// addr is where a node listens: a fixed port where nobody else is, else a free one. A free port
// is below the range of outgoing connections, so that it is still free when the node restarts.
func (s Space) addr(port int) (string, error) {
	if s.Apart {
		return fmt.Sprintf("127.0.0.1:%d", port), nil
	}
	const first, count = 10100, 22000 // Chromium refuses port 10080.
	var err error
	for range 1000 {
		var l net.Listener
		l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first+(os.Getpid()*131+int(portsTried.Add(1)))%count))
		if err == nil {
			return l.Addr().String(), l.Close()
		}
	}
	return "", fmt.Errorf("find a free port: %w", err)
}
