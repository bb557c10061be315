//go:build linux && real

package systemd

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	sourceRoot    = "../../.."
	installScript = sourceRoot + "/deploy/install.sh"
	releasePath   = "/OWNER/REPOSITORY/releases/latest/download/"
)

// PublishRelease makes the agent under test the latest release on GitHub, and returns its folder.
// The ARM binary is a placeholder.
func (n *Network) PublishRelease(t testing.TB) string {
	t.Helper()
	dir := n.path("files", releasePath)
	address := "https://" + gitHost + strings.TrimSuffix(releasePath, "/")
	writeFile(t, dir+"/install.sh", strings.Replace(readFile(t, installScript), "published_at=''", "published_at="+address, 1), 0o644)
	writeFile(t, dir+"/comfyume-agent-linux-amd64", readFile(t, e2e.Binary(t)), 0o644)
	writeFile(t, dir+"/comfyume-agent-linux-arm64", "placeholder", 0o644)
	output(t, exec.Command("sh", "-ec", `cd "$0"; sha256sum comfyume-* install.sh >sha256sums`, dir))
	return dir
}

// PipeFromSource runs a command of the form LOCAL | ssh root@DOMAIN REMOTE in the working tree.
func (m *Machine) PipeFromSource(t testing.TB, command string) {
	t.Helper()
	local, remote, ok := strings.Cut(command, "| ssh root@"+Domain)
	if !ok {
		t.Fatalf("%q pipes nothing to the server", command)
	}
	cmd := exec.Command("sh", "-ec", local)
	cmd.Dir, cmd.Stderr = sourceRoot, os.Stderr
	sent, err := cmd.Output()
	must(t, err)
	must(t, m.try("eval "+remote, bytes.NewReader(sent), commandTimeout).Err())
}

// PublishGo offers this machine's Go as the one that install.sh downloads.
func (n *Network) PublishGo(t testing.TB) {
	t.Helper()
	version := regexp.MustCompile(`golang:([\d.]+)`).FindStringSubmatch(readFile(t, sourceRoot+"/Dockerfile"))[1]
	must(t, os.MkdirAll(n.path("files/go"), 0o755))
	file, err := os.Create(n.path("files/go/go" + version + ".linux-amd64.tar.gz"))
	must(t, err)
	archive, err := gzip.NewWriterLevel(file, gzip.NoCompression)
	must(t, err)
	tar := exec.Command("tar", "-ch", "--transform=s,^,go/,", "--exclude=testdata", "-C", goEnv(t, "GOROOT"), "VERSION", "go.env", "bin", "lib", "pkg", "src")
	tar.Stdout = archive
	must(t, errors.Join(tar.Run(), archive.Close(), file.Close()))
	writeFile(t, file.Name()+".sha256", output(t, exec.Command("sha256sum", file.Name()))[:64], 0o644)
}

func goEnv(t testing.TB, name string) string {
	t.Helper()
	return output(t, exec.Command("go", "env", name))
}
