//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestImportIsKilledHalfWay: the agent, or the node that leads, dies while files
// come in; the same command goes on where it was.
func TestImportIsKilledHalfWay(t *testing.T) {
	t.Parallel()
	t.Run("the agent", func(t *testing.T) {
		a := e2e.Start(t, e2e.Options{})
		killed(t, a, a, 4) // no agent answers
	})
	t.Run("the leader", func(t *testing.T) {
		hall := e2e.Hall(t)
		lead := e2e.Start(t, e2e.Options{Roles: "queue", Hall: hall, Name: "mac"})
		killed(t, e2e.Start(t, e2e.Options{Roles: "gateway", Hall: hall, Name: "mello"}), lead, 1, 5) // it does not answer, or nobody leads
	})
}

// killed imports into a, kills one node when a third is taken, wants one of the
// exit codes, and imports again when the node is back.
func killed(t *testing.T, a, victim *e2e.Agent, codes ...int) {
	t.Helper()
	const n, size = 60, 200_000
	old := newOldTree(t)
	want := map[string][]byte{}
	for i := range n {
		name := fmt.Sprintf("take_%05d_.png", i+1)
		want["/view?type=output&filename="+name] = old.write(t, "outputs/user001/"+name, old.noise(size))
	}
	args := []string{"import", "v1", "--outputs=" + filepath.Join(old.dir, "outputs")}
	kill := sync.OnceFunc(victim.Kill)
	cmd := exec.Command(e2e.Binary(t), append(args, "--state-dir="+a.StateDir, "--addr="+killAfterBytes(t, a, kill, n/3*size+size/2))...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	took := strings.Count("\n"+string(stdout), "\ntook ")
	if !slices.Contains(codes, exitCode(err)) || !strings.Contains(stderr.String(), "import again to continue") || took != n/3 {
		t.Fatalf("%d of %d were taken: %v, %s", took, n, err, stderr.String())
	}
	kill() // Waits for the relay's call, which returns once the process has exited.
	victim.Launch(t)
	a.Ready(t, time.Minute)
	var already, again, bytes int
	out := ""
	e2e.Until(t, time.Minute, "the import goes on", func() bool { // a gateway is called ready for some seconds without a leader
		out, err = cli(t, a, args...)
		return err == nil
	})
	if _, err := fmt.Sscanf(out[strings.Index(out, "import v1: "):], "import v1: files=%d bytes=%d already=%d", &again, &bytes, &already); err != nil {
		t.Fatal(err, out)
	}
	if already < took || already+again != n {
		t.Errorf("%d were taken before, the second import found %d and took %d of %d", took, already, again, n)
	}
	finds(t, a.Client("user001"), want)
	if blobs, err := filepath.Glob(filepath.Join(a.StateDir, "blobs", "blobs", "*", "*")); err != nil || len(blobs) < n || len(blobs) > n+5 {
		t.Errorf("%d files are stored for %d, %v", len(blobs), n, err)
	}
}

// killAfterBytes returns an address that relays to a's local API. Once limit bytes have been sent to
// it, the relay calls kill before it forwards any more, so the client cannot outrun the kill.
func killAfterBytes(t *testing.T, a *e2e.Agent, kill func(), limit int64) string {
	t.Helper()
	target, err := os.ReadFile(filepath.Join(a.StateDir, "site"))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	trigger := &byteTrigger{limit: limit, fire: kill}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", strings.TrimSpace(string(target)))
			if err != nil {
				_ = client.Close()
				continue
			}
			go func() { _, _ = io.Copy(server, io.TeeReader(client, trigger)); _ = server.Close() }()
			go func() { _, _ = io.Copy(client, server); _ = client.Close() }()
		}
	}()
	return listener.Addr().String()
}

// byteTrigger calls fire in every write that takes the total past limit.
type byteTrigger struct {
	limit int64
	fire  func()
	total atomic.Int64
}

func (b *byteTrigger) Write(p []byte) (int, error) {
	if b.total.Add(int64(len(p))) > b.limit {
		b.fire()
	}
	return len(p), nil
}
