package listener

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Open opens a TCP listener, or says in one sentence why not and what to do.
func Open(log *slog.Logger, flag, addr string, conf Config) (*Listener, error) {
	ln, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", addr)
	switch {
	case err == nil:
		conf.Name, conf.Logger = flag, log
		return New(ln, conf), nil
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, cluster.Errorf(cluster.Conflict, "%s is in use by another program: stop that program, or choose another address with --%s", addr, flag)
	case errors.Is(err, fs.ErrPermission):
		return nil, cluster.Errorf(cluster.Forbidden, "this user does not have permission to listen on %s: choose port 1024 or higher with --%s, or grant the binary permission (setcap cap_net_bind_service=+ep)", addr, flag)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return nil, cluster.Errorf(cluster.Invalid, "%s is not one of this machine's addresses: choose another with --%s", addr, flag)
	}
	return nil, cluster.Errorf(cluster.Invalid, "cannot listen on %s: %v; choose another with --%s", addr, err, flag)
}

// Descriptors that the gateway leaves to the log, to files, to other nodes and to the
// dashboard of this machine.
const keptDescriptors = 100

// Bounds of the gateway's connections, whatever the system allows: a stranger's costs
// up to 30 kB, an open page's about 5.
const (
	mostConnections = 50_000
	mostStrangers   = 2048
	mostElsewhere   = 1024 // of any other listener
)

// StallTimeout is how long a client of the gateway may take to accept each piece of a response.
const StallTimeout = time.Minute

// ForGateway is how connections come in at the gateway. A page that is loading a file takes
// two descriptors.
func ForGateway() Config {
	all := min((descriptors()-keptDescriptors)*3/4, mostConnections)
	strangers := min(all/2, mostStrangers)
	return Config{Limits: Limits{All: all, Strangers: strangers, PerAddress: strangers / 2}, Within: StallTimeout}
}

// Usual is how they come in at any other listener.
func Usual() Config {
	all := min(descriptors()/8, mostElsewhere)
	return Config{Limits: Limits{All: all, PerAddress: all / 2}}
}

// descriptors is how many this process may have open: the hard limit, to which Go
// raises the soft one at the start.
func descriptors() int {
	const least, most = 256, 1 << 20
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return least
	}
	return int(max(least, min(l.Cur, most))) //nolint:gosec // bounded
}
