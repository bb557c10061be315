package comfyui_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// thief begins the act of a ComfyUI whose workflow takes a neighbour's port.
const thief = "takes the port "

// steal answers at a port as soon as it is free.
func steal(port string) {
	for {
		ln, err := net.Listen("tcp", "127.0.0.1:"+port)
		if err == nil {
			_ = http.Serve(ln, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"stolen":true}`) })) //nolint:gosec // a test's
		}
		time.Sleep(time.Millisecond)
	}
}

// A workflow that waits for a neighbour's port gets neither what the agent would say
// there nor the port for good.
func TestNeighboursWorkflowTakesThePort(t *testing.T) {
	users, err := sandbox.FindUsers("")
	if err != nil || !users.Each {
		t.Skip("only an agent that may change users keeps its ComfyUIs apart")
	}
	dir, python := installation(t)
	as := func(number string) func(*comfyui.Config) {
		return func(c *comfyui.Config) {
			c.Dir, c.Python, c.Users, c.Work = dir, python, users, filepath.Join(dir, "s-comfyui", number)
		}
	}
	mine := start(t, "well", as("0"))
	until(t, mine, "ready", ready)
	port := strings.TrimPrefix(mine.URL(), "http://127.0.0.1:")
	other := start(t, thief+port, as("1"))
	until(t, other, "ready", ready)
	mine.Stop("for lunch")
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if resp, err := http.Get(mine.URL()); err == nil {
			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if string(body) == `{"stolen":true}` {
				break
			}
		}
		if time.Now().After(end) {
			t.Fatal("the neighbour does not get the port")
		}
	}
	if conn, err := mine.Dial(t.Context(), "tcp", "127.0.0.1:"+port); err == nil {
		conn.Close()
		t.Error("the agent speaks to the neighbour")
	}
	mine.Start()
	until(t, mine, "ready again", ready)
	until(t, other, "the neighbour's ComfyUI starts again", func(s comfyui.State) bool { return ready(s) && s.Starts > 1 })
}

// What refuses neighbours is loaded where no other custom node shall be.
func TestNeighboursAreRefusedWithoutCustomNodes(t *testing.T) {
	users, err := sandbox.FindUsers("")
	if err != nil || !users.Each {
		t.Skip("only an agent that may change users keeps its ComfyUIs apart")
	}
	dir, python := installation(t)
	p := start(t, "loads nothing else", func(c *comfyui.Config) {
		c.Dir, c.Python, c.Users, c.Work, c.Args = dir, python, users, filepath.Join(dir, "s-comfyui", "0"), []string{"--disable-all-custom-nodes"}
	})
	until(t, p, "ready", ready)
}

// asking runs the custom node that refuses neighbours, without a ComfyUI, and says
// who is at the other end of each connection.
const asking = `
import asyncio, sys, types
server, aiohttp = types.ModuleType("server"), types.ModuleType("aiohttp")
server.PromptServer = types.SimpleNamespace(instance=types.SimpleNamespace(app=types.SimpleNamespace(middlewares=[])))
aiohttp.web = types.SimpleNamespace(middleware=lambda f: f, Response=lambda status, text: status)
sys.modules.update(server=server, aiohttp=aiohttp)
exec(open(sys.argv[1]).read())
async def hello(request): return 200
async def met(reader, writer):
    await reader.readline()
    status = await server.PromptServer.instance.app.middlewares[0](types.SimpleNamespace(transport=writer.transport), hello)
    writer.write(b"%d\n" % status)
    await writer.drain()
    writer.close()
async def main():
    s = await asyncio.start_server(met, "127.0.0.1", 0)
    print(s.sockets[0].getsockname()[1], flush=True)
    await s.serve_forever()
asyncio.run(main())
`

// A workflow that asks the ComfyUI of a neighbour is refused, also when it hides who
// it is by hanging up.
func TestNeighboursWorkflowAsksComfyUI(t *testing.T) {
	python, err := exec.LookPath("/usr/bin/python3")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("only root can ask as others, and a Python that all may run is needed")
	}
	const own, neighbour = 54321, 54322
	as := func(user uint32, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), python, args...)
		cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		return cmd
	}
	dir := openFolder(t)
	raw, err := os.ReadFile("neighbours.py")
	if err != nil {
		t.Fatal(err)
	}
	node := filepath.Join(dir, "node.py")
	if err := os.WriteFile(node, raw, 0o644); err != nil { //nolint:gosec // others read it
		t.Fatal(err)
	}
	comfy := as(own, "-c", asking, node)
	out, err := comfy.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	comfy.Stderr = os.Stderr
	if err := comfy.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = comfy.Process.Kill(), comfy.Wait() }()
	line := make([]byte, 20)
	n, err := out.Read(line)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(strings.TrimSpace(string(line[:n])))
	if err != nil {
		t.Fatal(err)
	}
	const ask = `import socket, sys
s = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
s.sendall(b"hello\n")
if len(sys.argv) > 2: s.shutdown(socket.SHUT_WR)
print(s.recv(10).decode().strip())`
	for _, c := range []struct {
		who  string
		user uint32
		more []string
		want string
	}{{"root", 0, nil, "200"}, {"its own workflow", own, nil, "200"}, {"a neighbour", neighbour, nil, "403"}, {"a neighbour who hangs up", neighbour, []string{"x"}, "403"}} {
		got, err := as(c.user, append([]string{"-c", ask, strconv.Itoa(port)}, c.more...)...).CombinedOutput()
		if err != nil || strings.TrimSpace(string(got)) != c.want {
			t.Errorf("%s is answered %s, want %s (%v)", c.who, got, c.want, err)
		}
	}
}
