package sandbox_test

import (
	"bytes"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestOfflineProgramsCannotConnect(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	dir := t.TempDir()
	listen := func(network, address string) string {
		ln, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		return ln.Addr().String()
	}
	_, port, _ := net.SplitHostPort(listen("tcp", "127.0.0.1:0"))
	for code, worksOffline := range map[string]bool{
		"create_connection(('127.0.0.1', " + port + "))":                             false,
		"socket(AF_UNIX).connect('" + listen("unix", filepath.Join(dir, "s")) + "')": false,
		"socket(AF_INET, SOCK_DGRAM)":                                                false,
		"socketpair(AF_UNIX, SOCK_DGRAM)":                                            false,
		"import asyncio; asyncio.run(asyncio.sleep(0))":                              true, // It uses a stream pair.
	} {
		for _, offline := range []bool{false, true} {
			var out bytes.Buffer
			args := []string{"sh", "-c", `python3 -c "from socket import *; $0"; exit $?`, code} // in a child process
			p, err := sandbox.Start(sandbox.Config{Name: "t", Args: args, Home: dir, Env: plain, Out: &out, Offline: offline})
			if err != nil {
				t.Fatal(err)
			}
			blocked := offline && !worksOffline
			if err := p.Wait(); (err != nil) != blocked || blocked && !strings.Contains(out.String(), "Network is unreachable") {
				t.Errorf("%s, offline=%t: %v\n%s", code, offline, err, &out)
			}
		}
	}
}
