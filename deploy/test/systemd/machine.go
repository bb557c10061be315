//go:build linux && real

package systemd

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// MachineOptions describe a machine. The zero value has the packages that the guide and the setup
// script install, which saves a minute.
type MachineOptions struct {
	// Blank leaves those packages out. apt can install them offline.
	Blank bool
	// Public gives the machine the address of Domain. Only one machine at a time can have it.
	Public bool
	// GoCaches gives install.sh this machine's Go modules and build cache.
	GoCaches bool
	// Export is a folder of the test's that the machine has at /srv/export.
	Export string
}

// Machine is a Debian 12 machine. Commands can run concurrently with each other and with a power cut.
type Machine struct {
	Name string
	IP   string

	network *Network
	id      string   // unique in the network, and short enough to name an interface
	root    string   // the container's file system
	binds   []string // arguments of systemd-nspawn
	vmMiB   int      // 0 in a container
	boots   int
	process *exec.Cmd     // nil while the machine is off
	exited  chan struct{} // closed when process has exited

	mu     sync.Mutex
	client *ssh.Client // nil while the machine is off
}

// NewMachine creates and boots a machine, which is removed when t ends. If t has failed, the end
// of the machine's journal is logged first.
func (n *Network) NewMachine(t testing.TB, name string, o MachineOptions) *Machine {
	t.Helper()
	m := n.createMachine(t, name, o)
	m.Boot(t)
	return m
}

func (n *Network) createMachine(t testing.TB, name string, o MachineOptions) *Machine {
	t.Helper()
	n.mu.Lock()
	n.created++
	m := &Machine{Name: name, IP: subnet + strconv.Itoa(10+n.created), network: n, id: "m" + strconv.Itoa(n.created)}
	if o.Public {
		m.IP = domainIP
	}
	n.machines = append(n.machines, m)
	n.mu.Unlock()

	m.root = n.path(m.id)
	mountOverlay(t, m.root, append([]string{n.path("common")}, n.layers(o.Blank)...)...)
	writeFile(t, m.root+"/etc/hostname", name+"\n", 0o644)
	writeFile(t, m.root+"/etc/hosts", hosts()+"127.0.1.1 "+name+"\n", 0o644)
	m.binds = []string{"--bind-ro=" + filepath.Join(n.cache, "debs") + ":/debs", "--bind=/dev/fuse"}
	if n.options.RealComfyUI {
		m.binds = append(m.binds, "--bind="+n.path("uv-cache")+":"+uvCache)
	}
	if o.Export != "" {
		m.binds = append(m.binds, "--bind="+o.Export+":/srv/export")
	}
	if o.GoCaches {
		const cache = ":/var/cache/comfyume-install/"
		m.binds = append(m.binds, "--bind="+goEnv(t, "GOCACHE")+cache+"build", "--bind-ro="+goEnv(t, "GOMODCACHE")+cache+"modules")
	}
	// The default route leads nowhere, but Tailscale waits until there is one. A fixed hardware
	// address keeps the neighbours' ARP entries valid when a VM or another machine takes over the IP.
	inside := "-n " + m.id + " "
	n.ip(t, "netns add "+m.id, "link add "+m.id+" type veth peer eth0 address "+m.mac()+" netns "+m.id, "link set "+m.id+" master br0 up",
		inside+"address add "+m.IP+"/24 dev eth0", inside+"link set lo up", inside+"link set eth0 up", inside+"route add default via "+hubIP)
	t.Cleanup(func() { m.remove(t) })
	return m
}

func (m *Machine) mac() string {
	return fmt.Sprintf("02:00:00:00:00:%02x", netip.MustParseAddr(m.IP).As4()[3])
}

// Boot starts a machine that is off, and returns once it accepts commands. Its services may still
// be starting.
func (m *Machine) Boot(t testing.TB) {
	t.Helper()
	if m.process != nil {
		t.Fatalf("%s is already running", m.Name)
	}
	m.boots++
	if m.vmMiB > 0 {
		m.start(t, m.qemu())
	} else {
		m.start(t, m.nspawn(t, "--boot"))
	}
	Until(t, 10*time.Minute, m.Name+" has booted", func() error {
		select {
		case <-m.exited:
			t.Fatalf("%s stopped while booting:\n%s", m.Name, readFile(t, m.root+".console"))
		default:
		}
		return m.connect()
	})
}

func (m *Machine) start(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	console, err := os.Create(m.root + ".console")
	must(t, err)
	cmd.Stdout, cmd.Stderr = console, console
	must(t, errors.Join(cmd.Start(), console.Close()))
	exited := make(chan struct{})
	m.process, m.exited = cmd, exited
	go func() {
		_ = cmd.Wait() // a power cut makes it fail
		close(exited)
	}()
}

func (m *Machine) nspawn(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	nspawn := m.network.tool("usr/bin/systemd-nspawn", slices.Concat([]string{
		"--directory=" + m.root, "--register=no", "--keep-unit", "--resolv-conf=off", "--timezone=off", "--link-journal=no",
		"--console=read-only", "--network-namespace-path=/run/netns/" + m.id,
		"--capability=CAP_IPC_LOCK", // ffprobe warns without it
		"--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self",
	}, m.binds, args)...)
	// systemd-nspawn takes over the cgroup that it starts in.
	script := ""
	for _, group := range cgroups(m.network.work) {
		group = filepath.Join(group, fmt.Sprint(m.id, "-", m.boots))
		must(t, os.MkdirAll(group, 0o755))
		script += "echo 0 >" + group + "/cgroup.procs; "
	}
	cmd := exec.Command("sh", append([]string{"-ec", script + `exec "$@"`, "sh"}, nspawn.Args...)...)
	cmd.Env = []string{"SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1"}
	return cmd
}

// PowerCut kills all of the machine's processes at once. A VM also loses whatever its kernel had
// not yet written to disk; a container does not.
func (m *Machine) PowerCut(t testing.TB) {
	t.Helper()
	if m.process == nil {
		return
	}
	victim := m.process.Process.Pid
	if m.vmMiB == 0 {
		victim = cmp.Or(firstChild(victim), victim) // the container's systemd
	}
	select {
	case <-m.exited: // it has shut itself down
	default:
		if err := syscall.Kill(victim, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			t.Fatal(err)
		}
	}
	m.awaitOff(t)
}

// Lose cuts the power and disconnects the machine permanently, so that another can have its address.
func (m *Machine) Lose(t testing.TB) {
	t.Helper()
	m.PowerCut(t)
	m.network.ip(t, "link set "+m.id+" down")
}

// firstChild returns the ID of a process's first child, or 0.
func firstChild(parent int) int {
	stats, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, path := range stats {
		raw, err := os.ReadFile(path)
		if err != nil {
			continue // it has exited
		}
		var pid, ppid int
		var state string
		afterName := string(raw[strings.LastIndexByte(string(raw), ')')+1:])
		if _, err := fmt.Sscan(filepath.Base(filepath.Dir(path))+afterName, &pid, &state, &ppid); err == nil && ppid == parent {
			return pid
		}
	}
	return 0
}

// PowerOff shuts the machine down in an orderly way.
func (m *Machine) PowerOff(t testing.TB) {
	t.Helper()
	go m.Try("systemctl poweroff --no-block") // the reply may never arrive
	m.awaitOff(t)
}

func (m *Machine) awaitOff(t testing.TB) {
	t.Helper()
	select {
	case <-m.exited:
	case <-time.After(5 * time.Minute):
		t.Fatalf("%s is still running", m.Name)
	}
	m.disconnect()
	m.process = nil
}

func (m *Machine) remove(t testing.TB) {
	t.Helper()
	if t.Failed() {
		journal := m.try("journalctl --no-pager --no-hostname -n 60 -u 'comfyume*'; tail -n 10 /var/lib/comfyume/prepare.log 2>/dev/null", nil, 30*time.Second)
		t.Logf("the journal of %s:\n%s", m.Name, journal.Output)
	}
	m.PowerCut(t)
	m.network.ip(t, "link delete "+m.id, "netns delete "+m.id)
	must(t, syscall.Unmount(m.root, syscall.MNT_DETACH))
	must(t, errors.Join(os.RemoveAll(m.root+".upper"), os.RemoveAll(m.root+".img")))
}
