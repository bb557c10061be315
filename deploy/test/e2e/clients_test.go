//go:build e2e || real

package e2e_test

import (
	"errors"
	"fmt"
	"image/color"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
)

// token makes one for a program of somebody's.
func token(t *testing.T, a *e2e.Agent, user string) string {
	t.Helper()
	raw, err := exec.Command(e2e.Binary(t), "user", "token", user, "--state-dir", a.StateDir).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(raw))
}

// connected runs `comfyume-agent connect` until the test ends. said is what its terminal shows.
func connected(t *testing.T, a *e2e.Agent, token string, env ...string) (at string, pid int, said func() string) {
	t.Helper()
	at = e2e.FreeAddr(t)
	cmd := exec.Command(e2e.Binary(t), "connect", a.URL, "--listen", at)
	cmd.Env = append(os.Environ(), "COMFYUME_TOKEN="+token)
	cmd.Env = append(cmd.Env, env...)
	screen, err := os.Create(filepath.Join(t.TempDir(), "screen"))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = screen, screen
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	said = func() string {
		raw, err := os.ReadFile(screen.Name())
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if err := errors.Join(cmd.Wait(), screen.Close()); err != nil || t.Failed() {
			t.Errorf("connect ended with %v and said:\n%s", err, said())
		}
	})
	e2e.Until(t, time.Minute, "programs are answered", func() bool {
		code, _, _, err := (&e2e.Client{Base: "http://" + at}).Do("GET", "/system_stats", nil)
		return err == nil && code == http.StatusOK
	})
	return at, cmd.Process.Pid, said
}

// ofNPM are the programs that npm serves; the others stand in requirements.txt.
const ofNPM = "@comfyorg/sdk@0.1.9 @stable-canvas/comfyui-client@1.5.9"

// fetched installs programs from a registry into a folder of this user's cache, once for each
// set of versions.
func fetched(t *testing.T, what string, install func(dir string) *exec.Cmd) string {
	t.Helper()
	dir, err := downloads.Cached(what, func(dir string) error {
		if out, err := install(dir).CombinedOutput(); err != nil {
			lines := strings.Split(strings.TrimSpace(string(out)), "\n")
			t.Skipf("the registry does not serve it: %v: %s", err, lines[len(lines)-1])
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestClients runs programs that other people have written, as they come from their registries:
// each makes or sends a picture of one colour and fetches the result. Each signs in as it can.
func TestClients(t *testing.T) {
	t.Parallel()
	pins, err := os.ReadFile("testdata/clients/requirements.txt")
	if err != nil {
		t.Fatal(err)
	}
	scripts, err := filepath.Abs("testdata/clients")
	if err != nil {
		t.Fatal(err)
	}
	comfyui, sketch := "sketch", "yes"
	if os.Getenv("COMFYUME_CONFORMANCE_URL") != "" || realComfyUI() != "" {
		comfyui, sketch = e2e.ComfyUIURL(t), ""
	}
	a := e2e.Start(t, e2e.Options{Args: []string{"--comfyui-url", comfyui}})
	e2e.Until(t, time.Minute, "the worker's nodes are known", func() bool {
		_, _, raw, err := a.Client("user001").Do("GET", "/object_info/EmptyAudio", nil) // sketch has it, and no built-in template does
		return err == nil && len(raw) > 10
	})
	sign := token(t, a, "user001")
	at, _, _ := connected(t, a, sign)
	const colour, size = 0x0a141e, 16
	in := filepath.Join(t.TempDir(), "in.png")
	if err := os.WriteFile(in, picture(t, size, func(int, int) color.Color { return color.RGBA{colour >> 16, colour >> 8 & 0xff, colour & 0xff, 255} }), 0o600); err != nil {
		t.Fatal(err)
	}
	python := func(t *testing.T) string {
		t.Helper()
		version, _ := exec.Command("python3", "--version").Output() // without one the installation says so
		return fetched(t, string(version)+string(pins), func(dir string) *exec.Cmd {
			return exec.Command("python3", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps", "--only-binary=:all:", "--target", dir, "-r", scripts+"/requirements.txt")
		})
	}
	for _, name := range []string{"comfy-sdk", "comfy-api-simplified", "comfy-script", "comfy-cli", "comfyorg-sdk", "comfyui-client", "krita-ai-diffusion"} {
		t.Run(name, func(t *testing.T) {
			out := filepath.Join(t.TempDir(), "out.png")
			cmd := exec.Command("python3", scripts+"/"+name+".py", in, out)
			path := ""
			switch name {
			case "krita-ai-diffusion":
				t.Skip("optional: krita-ai-diffusion is in no registry; TestKritaGetsItsPictures and TestKritaSendsAndFetchesPictures play its part")
			case "comfyorg-sdk", "comfyui-client":
				path = fetched(t, ofNPM, func(dir string) *exec.Cmd {
					return exec.Command("npm", append([]string{"install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", dir}, strings.Fields(ofNPM)...)...)
				})
				cmd = exec.Command("node", "--experimental-websocket", scripts+"/"+name+".mjs", in, out)
			default:
				path = python(t)
			}
			cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "PYTHONPATH="+path, "NODE_MODULES="+path, "SKETCH="+sketch, "PYTHONDONTWRITEBYTECODE=1", "DO_NOT_TRACK=1",
				"TOKEN="+sign, "GATEWAY="+a.URL, "WORKSHOP="+a.URL+"/user001", "LOCAL=http://"+at)
			if name == "comfyui-client" || name == "comfy-script" {
				// These two miss a job that ends before they have read its ID, and on a busy machine
				// one connection can overtake another. Their scripts resume the queue once they have it.
				does(t, a, "queue", "pause")
				defer does(t, a, "queue", "resume")
				cmd.Env = append(cmd.Env, "AGENT="+e2e.Binary(t), "AGENT_STATE="+a.StateDir)
			}
			begin := time.Now()
			said, err := within(cmd, time.Minute)
			if err == nil {
				var made []byte
				if made, err = os.ReadFile(out); err == nil {
					err = e2e.Near(made, colour, size, 1) // a real ComfyUI cuts off
				}
			}
			fmt.Printf("clients name=%s ok=%t ms=%d\n", name, err == nil, time.Since(begin).Milliseconds())
			if err != nil {
				t.Errorf("%v\n%s", err, said)
			}
		})
	}
}

// within runs a program for so long at the most.
func within(cmd *exec.Cmd, most time.Duration) (said []byte, err error) {
	stop := time.AfterFunc(most, func() {
		if cmd.Process != nil {
			_ = cmd.Process.Kill()
		}
	})
	defer stop.Stop()
	return cmd.CombinedOutput()
}
