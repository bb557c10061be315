package comfyui

import (
	"context"
	_ "embed" // the custom node below
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// The ComfyUIs of one machine run different people's workflows, and each of them can
// reach the ports of the others. So ComfyUI answers this agent and itself alone, and
// the agent speaks to the process that it started alone: each asks the system whose
// program is at the other end.

//go:embed neighbours.py
var neighbours []byte

// doorFolder lies beside the working folders and belongs to the agent.
const (
	doorFolder = "nodes"
	doorNode   = "comfyume_neighbours.py"
)

// closeDoor lays a custom node that refuses others where ComfyUI looks for it, by the
// section of the list of model folders that it returns.
func closeDoor(beside string) (section []byte, err error) {
	dir := filepath.Join(beside, doorFolder)
	path := filepath.Join(dir, doorNode)
	err = errors.Join(os.MkdirAll(dir, 0o750), os.Chmod(dir, 0o755), os.WriteFile(path, neighbours, 0o600), os.Chmod(path, 0o644)) //nolint:gosec // ComfyUI's user reads it
	if err != nil {
		return nil, fmt.Errorf("could not set up isolation between ComfyUI instances: %w", err)
	}
	return fmt.Appendf(nil, "comfyume_neighbours:\n  custom_nodes: %s\n", quote(dir)), nil
}

// withNode is arguments under which ComfyUI loads a node of the agent's, also where it shall load no
// other.
func withNode(args []string, node string) []string {
	const none, but = "--disable-all-custom-nodes", "--whitelist-custom-nodes"
	switch i := slices.Index(args, but); {
	case !slices.Contains(args, none):
		return args
	case i < 0:
		return append([]string{but, node}, args...)
	default:
		return slices.Insert(slices.Clone(args), i+1, node)
	}
}

// Dial connects to this ComfyUI, and not to who has taken its port meanwhile.
func (p *Process) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	user := p.user.Load()
	if err := user.Holds(p.cfg.Port); err != nil {
		return nil, err
	}
	conn, err := (&net.Dialer{Timeout: 10 * time.Second, KeepAlive: 30 * time.Second}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	if err := user.Holds(p.cfg.Port); err != nil { // it went a moment ago
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// free reports whether the port can be taken. A neighbour's workflow that has done so
// ends, with its ComfyUI, which is started again.
func (p *Process) free() error {
	try := func() error {
		ln, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(p.cfg.Port)))
		if err != nil {
			return err
		}
		return ln.Close()
	}
	err := try()
	if err != nil && p.user.Load().Evict(p.cfg.Port, filepath.Dir(p.cfg.Work)) {
		p.log.Warn("ComfyUI's port was held by a process that another GPU's workflow started; stopped the process", "port", p.cfg.Port)
		err = try()
	}
	if err != nil {
		return fmt.Errorf("port %d is in use by another program (possibly an older ComfyUI): stop it or choose another --comfyui-port", p.cfg.Port)
	}
	return nil
}
