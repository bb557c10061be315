//go:build linux && real

package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Paths and values on the machines of a workshop.
const (
	SecretsFile   = "/etc/comfyume/environment"
	AdminPassword = "test-admin-password"
	// NFSAddress is the shared volume of a machine from NewGPU.
	NFSAddress = "localhost:/export"

	uvCache = "/var/cache/uv"
)

// ServerFlags are the settings of a server from NewServer.
const ServerFlags = "--roles=gateway,queue --domain=" + Domain +
	" --tls-cert=/srv/tls/fullchain.pem --tls-key=/srv/tls/privkey.pem --templates=/srv/templates --node-docs=false"

// CopyAgent copies the agent under test and the default frontend's wheel into /usr/local/bin.
func (m *Machine) CopyAgent(t testing.TB) {
	t.Helper()
	m.CopyIn(t, e2e.Binary(t), "/usr/local/bin/comfyume-agent")
	version := m.Run(t, `comfyume-agent config show --dev | awk '$1 == "frontend-version" { print $2 }'`)
	wheel := "comfyui_frontend_package-" + version + "-py3-none-any.whl"
	m.CopyIn(t, filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheel), "/usr/local/bin/wheels/"+wheel)
}

// WriteCertificate saves a certificate for Domain in /srv/tls. Only root can read its key.
func (m *Machine) WriteCertificate(t testing.TB) {
	t.Helper()
	certificate, key := m.network.authority.issue(t, Domain)
	m.WriteFile(t, "/srv/tls/fullchain.pem", certificate, 0o644)
	m.WriteFile(t, "/srv/tls/privkey.pem", key, 0o600)
}

// NewServer boots a machine at Domain whose service is enabled but has never been started.
func (n *Network) NewServer(t testing.TB) *Machine {
	t.Helper()
	m := n.NewMachine(t, "server", MachineOptions{Public: true})
	m.CopyAgent(t)
	m.WriteCertificate(t)
	m.WriteFile(t, SecretsFile, "COMFYUME_TS_CLIENT_SECRET="+n.Control.ClientSecret()+"\nADMIN_PASSWORD="+AdminPassword+"\n", 0o600)
	m.Run(t, `useradd --system --shell /usr/sbin/nologin comfyume
		install -d /srv/templates
		chown -R comfyume /srv/templates /srv/tls
		comfyume-agent unit `+ServerFlags+` >/etc/systemd/system/comfyume.service
		systemctl enable comfyume`)
	return m
}

// StartServer is NewServer with the service running and ready.
func (n *Network) StartServer(t testing.TB) *Machine {
	t.Helper()
	m := n.NewServer(t)
	m.Run(t, "systemctl start comfyume")
	Until(t, 5*time.Minute, "the server is ready", Ready)
	return m
}

// Ready returns nil if the workshop's public health check says that it is ready.
func Ready() error {
	_, _, body, err := (&e2e.Client{Base: URL}).Do("GET", "/healthz", nil)
	if err != nil {
		return err
	}
	var health struct{ Ready bool }
	if json.Unmarshal(body, &health) != nil || !health.Ready {
		return fmt.Errorf("/healthz answered %s", body)
	}
	return nil
}

// Participant returns a client that is signed in to the server's workshop with an API token.
func (m *Machine) Participant(t testing.TB, user string) *e2e.Client {
	t.Helper()
	var issued struct{ Token string }
	must(t, json.Unmarshal([]byte(m.Run(t, "comfyume-agent user token --json "+user)), &issued))
	return &e2e.Client{Base: URL + "/" + user, Token: issued.Token}
}

// shareUnit serves /srv/export at /export through FUSE, so that stopping its process stalls the share.
const shareUnit = `[Unit]
ConditionVirtualization=container
[Service]
Type=forking
ExecStart=/usr/bin/bindfs /srv/export /export
`

// mountNFS takes the place of the NFS client in a container, whose kernel may have none.
const mountNFS = `#!/bin/sh -e
[ ! -e ` + vmMarker + ` ] || exec /usr/sbin/mount.nfs.real "$@"
if [ -x /usr/bin/bindfs ]; then
	systemctl start test-share
	exec mount --bind /export "$2"
fi
exec mount --bind /srv/export "$2"
`

// NewGPU boots a machine that is ready for a setup script. Any NFS address mounts the machine's own
// /srv/export: through FUSE (test-share.service), or directly on a blank machine. A VM uses real NFS.
func (n *Network) NewGPU(t testing.TB, name string, o MachineOptions) *Machine {
	t.Helper()
	m := n.NewMachine(t, name, o)
	m.Run(t, `mkdir -p /srv/export /export
		dpkg-divert --quiet --rename --divert /sbin/mount.nfs.real /sbin/mount.nfs`)
	if o.Blank {
		m.Run(t, "touch /srv/export/.comfyume-share") // a bind mount is not another file system
	}
	m.WriteFile(t, "/sbin/mount.nfs", mountNFS, 0o755)
	m.WriteFile(t, "/etc/systemd/system/test-share.service", shareUnit, 0o644)
	settings := "[Service]\nEnvironment=UV_OFFLINE=1 OMP_NUM_THREADS=1\n"
	if n.options.RealComfyUI {
		settings += "Environment=UV_CACHE_DIR=" + uvCache + " UV_LINK_MODE=symlink UV_COMPILE_BYTECODE=0\nReadWritePaths=" + uvCache + "\n"
	}
	m.WriteFile(t, "/etc/systemd/system/comfyume.service.d/offline.conf", settings, 0o644)
	return m
}

// Invite returns the server's setup script for a GPU machine. flags are shell words for `node invite`.
func (m *Machine) Invite(t testing.TB, flags ...string) string {
	t.Helper()
	return m.Run(t, "comfyume-agent node invite --gpu "+strings.Join(flags, " ")) + "\n"
}

// RunSetupScript runs a script from Invite, as the provider does at the first boot.
func (m *Machine) RunSetupScript(t testing.TB, script string) {
	t.Helper()
	m.WriteFile(t, "/root/setup.sh", script, 0o700)
	m.Run(t, "/root/setup.sh")
}

// AddGPU sets up a new GPU machine with a shared volume and ComfyUI on the CPU, and waits until it
// is ready. flags are further shell words for `node invite`.
func (n *Network) AddGPU(t testing.TB, server *Machine, name string, flags ...string) *Machine {
	t.Helper()
	m := n.NewGPU(t, name, MachineOptions{})
	m.RunSetupScript(t, server.Invite(t, append([]string{"--nfs", NFSAddress, "--set comfyui-args=--cpu"}, flags...)...))
	server.AwaitSetup(t, m)
	return m
}

// NodeName is the name under which the machine's agent appears in the workshop.
func (m *Machine) NodeName() string { return "comfyume-" + m.Name }

// Setup returns what the server's dashboard shows about a GPU machine's setup.
func (m *Machine) Setup(gpu *Machine) (status.SetUp, error) {
	result := m.Try("comfyume-agent comfyui ls --json")
	var plan status.Plan
	if err := json.Unmarshal([]byte(result.Stdout), &plan); err != nil {
		return status.SetUp{}, fmt.Errorf("%w: %s", err, result.Output)
	}
	for _, setup := range plan.Machines {
		if setup.Node == gpu.NodeName() {
			return setup, nil
		}
	}
	return status.SetUp{}, fmt.Errorf("%s has not joined", gpu.Name)
}

// AwaitSetup waits until the server says that a GPU machine is ready.
func (m *Machine) AwaitSetup(t testing.TB, gpu *Machine) {
	t.Helper()
	Until(t, 30*time.Minute, gpu.Name+" is set up", func() error {
		setup, err := m.Setup(gpu)
		if err == nil && setup.Phase != operations.Ready {
			err = fmt.Errorf("%+v", setup)
		}
		return err
	})
}
