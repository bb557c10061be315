//go:build linux && real

package systemd

import (
	"compress/gzip"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	installScript = "../../install.sh"
	releasePath   = "/ahelme/comfyume/releases/latest/download/"
)

// PublishRelease makes the agent under test the latest release on GitHub, and returns its folder.
// The ARM binary is a placeholder.
func (n *Network) PublishRelease(t testing.TB) string {
	t.Helper()
	dir := n.path("files", releasePath)
	writeFile(t, dir+"/install.sh", readFile(t, installScript), 0o644)
	writeFile(t, dir+"/comfyume-agent-linux-amd64", readFile(t, e2e.Binary(t)), 0o644)
	writeFile(t, dir+"/comfyume-agent-linux-arm64", "placeholder", 0o644)
	output(t, exec.Command("sh", "-ec", `cd "$0"; sha256sum comfyume-* install.sh >sha256sums`, dir))
	return dir
}

// PublishSource puts the working tree on GitHub, and offers this machine's Go as the one that install.sh downloads.
func (n *Network) PublishSource(t testing.TB) {
	t.Helper()
	output(t, exec.Command("sh", "-ec", `git init --bare "$0"
		cd ../../..
		export GIT_DIR="$0" GIT_WORK_TREE=.
		git add --all
		git -c user.name=test -c user.email=test@example.net commit --message=Source`, n.path("git/ahelme/comfyume")))

	version := regexp.MustCompile(`GO_VERSION=(\S+)`).FindStringSubmatch(readFile(t, installScript))[1]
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
