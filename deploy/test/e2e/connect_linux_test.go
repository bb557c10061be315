//go:build e2e

package e2e_test

import (
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestProgramsThatKnowOnlyHostAndPort: comfyume-agent connect gives them a ComfyUI on this
// machine. A film of 200 MB goes through it and leaves nothing in its memory, and a
// script that waits for its job hears how it ends, though the gateway was started anew.
func TestProgramsThatKnowOnlyHostAndPort(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t) // so requests use HTTP/2 and the WebSocket HTTP/1.1
	a := e2e.Start(t, e2e.Options{Args: append(ca.issue(2, 60), "--comfyui-url", "sketch"), TLS: true})
	useThroughConnect(t, a, "SSL_CERT_FILE="+ca.dir+"/fullchain.pem")
}

func TestProgramsThatKnowOnlyHostAndPortOverPlainHTTP(t *testing.T) {
	t.Parallel()
	useThroughConnect(t, e2e.Start(t, e2e.Options{Args: []string{"--comfyui-url", "sketch"}}))
}

func useThroughConnect(t *testing.T, a *e2e.Agent, env ...string) {
	t.Helper()
	at, pid, said := connected(t, a, token(t, a, "user001"), env...)
	program := &e2e.Client{Base: "http://" + at}
	const film, most = 200 << 20, 30 << 20
	before := peak(t, pid)
	if err := sendFilm("http://"+at+"/upload/image", film); err != nil {
		t.Fatal(err)
	}
	if grown := peak(t, pid) - before; grown > most {
		t.Errorf("a film of %d MB made it %d MB larger", film>>20, grown>>20)
	}
	ws := program.Socket(t, "script")
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	program.JSON(t, "POST", "/prompt", map[string]any{"client_id": "script", "prompt": e2e.Slow(0x102030, 16, 4, 8)}, &accepted)
	e2e.Until(t, time.Minute, "the job has left the queue", func() bool {
		var queue struct {
			Pending []any `json:"queue_pending"`
		}
		program.JSON(t, "GET", "/queue", nil, &queue)
		return len(queue.Pending) == 0
	})
	a.Kill()
	e2e.Until(t, time.Minute, "the terminal says that the gateway is away", func() bool { return strings.Contains(said(), "Can't reach") })
	a.Launch(t)
	ws.UntilEnd(t, accepted.ID, 90*time.Second)
	var history map[string]e2e.Entry
	program.JSON(t, "GET", "/history/"+accepted.ID, nil, &history)
	if err := e2e.Uniform(program.Fetch(t, history[accepted.ID], "9"), 0x102030, 16); err != nil {
		t.Error(err)
	}
	e2e.Until(t, time.Minute, "the terminal says that the job is done", func() bool { return strings.Contains(said(), "SketchSlow finished") })
}

// sendFilm sends a file of n bytes that is nowhere whole.
func sendFilm(to string, n int64) error {
	r, w := io.Pipe()
	form := multipart.NewWriter(w)
	go func() {
		part, err := form.CreateFormFile("image", "film.mp4")
		if err == nil {
			_, err = io.CopyN(part, zeros{}, n)
		}
		if err == nil {
			err = form.Close()
		}
		w.CloseWithError(err)
	}()
	answer, err := http.Post(to, form.FormDataContentType(), r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	var is struct{ Name string }
	if err := json.NewDecoder(answer.Body).Decode(&is); err != nil || answer.StatusCode != http.StatusOK || is.Name != "film.mp4" {
		return fmt.Errorf("upload answered %d, %+v, %w", answer.StatusCode, is, err)
	}
	return nil
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// peak is the most memory that a process ever had, in bytes.
func peak(t *testing.T, pid int) int64 {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(raw)
	if m == nil {
		t.Fatal("no VmHWM")
	}
	kb, err := strconv.ParseInt(string(m[1]), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return kb << 10
}
