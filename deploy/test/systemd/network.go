//go:build linux && real

package systemd

import (
	"crypto/ed25519"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// The workshop's address, as in the manual's examples.
const (
	Domain = "comfy.example.net"
	URL    = "https://" + Domain
)

// Addresses exist only in the test's own namespace, so concurrent tests can all use the same ones.
const (
	subnet   = "10.77.21."
	hubIP    = subnet + "1"
	domainIP = subnet + "2"
)

// Network is a bridge that connects the machines to each other and to the test.
type Network struct {
	// Control is the tailnet. Its ClientSecret is the OAuth client's secret.
	Control *controltest.Control
	// Verda answers at Verda's address. Its instances start no machine.
	Verda *verdamock.Mock
	// R2 is a real S3 server, which machines may only read.
	R2 *s3test.Server

	options     Options
	work, cache string
	authority   *authority
	sshKey      ssh.Signer // every machine's host key, and root's key on all of them

	mu       sync.Mutex
	machines []*Machine
	created  int
}

func newNetwork(t *testing.T, work string, o Options) *Network {
	t.Helper()
	if os.Getpid() != 1 {
		t.Fatalf("%s is set, but this process is not in namespaces of its own", workVariable)
	}
	syscall.Umask(0o022)
	n := &Network{options: o, work: work, cache: cacheDir(t), authority: newAuthority(t)}
	writeFile(t, n.path("trusted.pem"), n.authority.certificatePEM, 0o644)
	writeFile(t, n.path("hosts"), hosts(), 0o644)
	must(t, syscall.Mount(n.path("hosts"), "/etc/hosts", "", syscall.MS_BIND, ""))
	must(t, syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""))
	must(t, syscall.Mount("", "/run", "", syscall.MS_SHARED, ""))
	mountOverlay(t, n.path("tools"), n.layers(false)...)

	n.ip(t, "link set lo up", "link add br0 address 02:00:00:00:00:01 type bridge", "address add "+hubIP+"/24 dev br0", "link set br0 up")
	n.startOutside(t)
	n.writeCommonFiles(t)
	if o.VMs {
		n.mountForQemu(t)
	}
	if o.RealComfyUI {
		mountOverlay(t, n.path("uv-cache"), os.Getenv(uvCacheVariable))
	}
	return n
}

func (n *Network) path(parts ...string) string {
	return filepath.Join(append([]string{n.work}, parts...)...)
}

// layers lists a machine's cached layers, the top one first.
func (n *Network) layers(blank bool) []string {
	names := []string{"vm", "packages", "base"}
	switch {
	case blank:
		names = names[2:]
	case !n.options.VMs:
		names = names[1:]
	}
	for i, name := range names {
		names[i] = filepath.Join(n.cache, name)
	}
	return names
}

// mountOverlay mounts a writable view of the layers at dir.
func mountOverlay(t testing.TB, dir string, layers ...string) {
	t.Helper()
	for _, suffix := range []string{"", ".upper", ".work"} {
		must(t, os.MkdirAll(dir+suffix, 0o755))
	}
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s.upper,workdir=%[2]s.work", strings.Join(layers, ":"), dir)
	if err := syscall.Mount("overlay", dir, "overlay", 0, options); err != nil {
		t.Fatalf("mount an overlay with %s: %v", options, err)
	}
}

// tool is a program from the Debian tree, run with that tree's libraries, so the host needs neither.
func (n *Network) tool(program string, args ...string) *exec.Cmd {
	libraries := n.path("tools/usr/lib/x86_64-linux-gnu")
	loader := []string{"--library-path", libraries + ":" + libraries + "/systemd", n.path("tools", program)}
	return exec.Command(libraries+"/ld-linux-x86-64.so.2", append(loader, args...)...)
}

// ip runs each line as the arguments of ip(8).
func (n *Network) ip(t testing.TB, lines ...string) {
	t.Helper()
	for _, line := range lines {
		output(t, n.tool("usr/bin/ip", strings.Fields(line)...))
	}
}

func hosts() string {
	return fmt.Sprintf("127.0.0.1 localhost\n%s %s\n%s %s\n", domainIP, Domain, hubIP, strings.Join(outsideHosts(), " "))
}

// writeCommonFiles creates the top layer of every machine.
func (n *Network) writeCommonFiles(t testing.TB) {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	must(t, err)
	n.sshKey, err = ssh.NewSignerFromKey(key)
	must(t, err)
	block, err := ssh.MarshalPrivateKey(key, "")
	must(t, err)
	private, public := string(pem.EncodeToMemory(block)), string(ssh.MarshalAuthorizedKey(n.sshKey.PublicKey()))
	trusted := readFile(t, n.path("trusted.pem"))

	must(t, os.MkdirAll(n.path("common"), 0o755))
	must(t, os.MkdirAll(n.path("common/root/.ssh"), 0o700))
	for name, text := range map[string]string{
		"etc/ssh/ssh_host_ed25519_key": private,
		"root/.ssh/id_ed25519":         private,
		"root/.ssh/authorized_keys":    public,
		"root/.ssh/known_hosts":        "* " + public,
	} {
		writeFile(t, n.path("common", name), text, 0o600)
	}
	for name, text := range map[string]string{
		"etc/machine-id":                           "",
		"etc/resolv.conf":                          "nameserver 127.0.0.1\n",
		"etc/apt/sources.list":                     "deb [trusted=yes] file:/debs ./\n",
		"etc/ssh/sshd_config.d/test.conf":          "HostKey /etc/ssh/ssh_host_ed25519_key\nMaxSessions 50\n",
		"etc/ssl/certs/ca-certificates.crt":        trusted,
		"usr/local/share/ca-certificates/test.crt": trusted,
		// The answers to certbot's questions.
		"root/.config/letsencrypt/cli.ini": "agree-tos = true\nregister-unsafely-without-email = true\n",
	} {
		writeFile(t, n.path("common", name), text, 0o644)
	}
	if !n.options.RealComfyUI {
		installStub(t, n.path("common"))
	}
}

// holdAfterFailure keeps the machines of a failed test running, if the environment asks for that.
func (n *Network) holdAfterFailure(t *testing.T) {
	if !t.Failed() || os.Getenv("COMFYUME_TEST_HOLD") == "" {
		return
	}
	n.mu.Lock()
	for _, m := range n.machines {
		t.Logf("%s: ssh -i %s -o UserKnownHostsFile=%s root@%s", m.Name, n.path("common/root/.ssh/id_ed25519"), n.path("common/root/.ssh/known_hosts"), m.IP)
	}
	n.mu.Unlock()
	namespace, err := os.Readlink("/proc/self/ns/net")
	must(t, err)
	t.Logf("run those in the namespace %s (see lsns -t net); delete %s to finish", namespace, n.path("hold"))
	writeFile(t, n.path("hold"), "", 0o644)
	for range time.Tick(time.Second) {
		if _, err := os.Stat(n.path("hold")); err != nil {
			return
		}
	}
}
