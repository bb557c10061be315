package local_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/agent/comfyume-agent/local"
)

const token = "a-good-token"

// workshop is a gateway as far as sign-in and sockets go. Each of its sockets says its number
// and whose it is, repeats what it hears, and ends when it hears "bye".
type workshop struct {
	*httptest.Server
	sockets atomic.Int64
	heads   sync.Map // "METHOD /path" -> http.Header
}

func newWorkshop(t *testing.T) *workshop {
	t.Helper()
	w := &workshop{}
	w.Server = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		w.heads.Store(r.Method+" "+r.URL.Path, r.Header.Clone())
		switch {
		case r.Header.Get("Authorization") != "Bearer "+token:
			out.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/ws":
			w.talk(out, r)
		case r.URL.Path == "/workshop/queue":
			fmt.Fprint(out, `{"jobs":[]}`)
		case r.Method == http.MethodGet:
			fmt.Fprint(out, r.RequestURI)
		default:
			_, _ = io.Copy(out, r.Body)
		}
	}))
	t.Cleanup(w.Close)
	return w
}

func (w *workshop) talk(out http.ResponseWriter, r *http.Request) {
	up := websocket.Upgrader{CheckOrigin: func(r *http.Request) bool { return r.Header.Get("Origin") == "" }}
	conn, err := up.Upgrade(out, r, nil)
	if err != nil {
		return
	}
	defer conn.Close()
	said := fmt.Sprintf("%d %s", w.sockets.Add(1), r.URL.Query().Get("clientId"))
	for kind, heard := websocket.TextMessage, []byte(said); err == nil && string(heard) != "bye"; kind, heard, err = conn.ReadMessage() {
		_ = conn.WriteMessage(kind, heard)
	}
}

// connected runs the command until the test ends and returns the address that it says.
func connected(t *testing.T, w *workshop) string {
	t.Helper()
	said := &lines{}
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		c := local.Command{Workshop: w.URL, Listen: "127.0.0.1:0"}
		ended <- c.Run(ctx, local.Terminal{In: strings.NewReader(""), Out: said, Token: token})
	}()
	t.Cleanup(func() {
		end()
		if err := <-ended; err != nil {
			t.Errorf("it ended with %v", err)
		}
	})
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(time.Millisecond) {
		if _, rest, ok := strings.Cut(said.String(), "is available at http://"); ok {
			addr, _, _ := strings.Cut(rest, " ")
			return addr
		}
	}
	t.Fatalf("no address was said: %s", said)
	return ""
}

type lines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) { l.mu.Lock(); defer l.mu.Unlock(); return l.buf.Write(p) }

func (l *lines) String() string { l.mu.Lock(); defer l.mu.Unlock(); return l.buf.String() }

// TestPagesOfOthersCannotSteerIt: whoever opens a page of another site has a connected
// ComfyUI beside it.
func TestPagesOfOthersCannotSteerIt(t *testing.T) {
	addr := connected(t, newWorkshop(t))
	_, port, _ := net.SplitHostPort(addr)
	for _, c := range []struct {
		host, origin, site string
		want               int
	}{
		{"", "", "", 200},
		{"localhost:" + port, "http://localhost:" + port, "same-origin", 200},
		{"", "http://" + addr, "", 200}, // as Python's websocket-client says it
		{"", "http://127.0.0.1", "", 200},
		{"host.docker.internal:" + port, "", "", 200},
		{"", "https://evil.example", "", 403},
		{"", "http://127.0.0.1:9999", "same-site", 403},
		{"", "null", "", 403},
		{"", "", "cross-site", 403},
		{"evil.example:" + port, "http://evil.example:" + port, "", 403}, // a name that was led here
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr+"/prompt", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		if r.Host = c.host; c.host == "" {
			r.Host = addr
		}
		for name, value := range map[string]string{"Origin": c.origin, "Sec-Fetch-Site": c.site} {
			if value != "" {
				r.Header.Set(name, value)
			}
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if _ = answer.Body.Close(); answer.StatusCode != c.want {
			t.Errorf("%+v: answered %d", c, answer.StatusCode)
		}
	}
}

// TestAddressesPassAsTheyAre: a workflow's name has %2F in the place of a slash, a preview's
// form a semicolon.
func TestAddressesPassAsTheyAre(t *testing.T) {
	at := "http://" + connected(t, newWorkshop(t))
	for _, asked := range []string{"/api/userdata/workflows%2Fscene%203%2Fshot.json", "/view?filename=a%20b.png&preview=webp;90&rand=0.5"} {
		answer, err := http.Get(at + asked)
		if err != nil {
			t.Fatal(err)
		}
		came, err := io.ReadAll(answer.Body)
		if err = errors.Join(err, answer.Body.Close()); err != nil || string(came) != asked {
			t.Errorf("%s came as %s, %v", asked, came, err)
		}
	}
}

// TestSocketOutlivesTheWorkshops: a script opens one socket and waits for its job. The
// gateway restarts meanwhile.
func TestSocketOutlivesTheWorkshops(t *testing.T) {
	w := newWorkshop(t)
	conn, _, err := websocket.DefaultDialer.DialContext(t.Context(), "ws://"+connected(t, w)+"/ws?clientId=mine", http.Header{"Origin": {""}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	says := func(text string) {
		t.Helper()
		if err := conn.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	hears := func(want string) {
		t.Helper()
		_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
		if _, got, err := conn.ReadMessage(); err != nil || string(got) != want {
			t.Fatalf("heard %q, %v; want %q", got, err, want)
		}
	}
	hears("1 mine")
	says("I understand previews")
	hears("I understand previews")
	says("bye")
	hears("2 mine")
	hears("I understand previews") // who comes back must say it again, first
	picture := bytes.Repeat([]byte{0, 255}, 1<<20)
	if err := conn.WriteMessage(websocket.BinaryMessage, picture[:1<<19]); err != nil {
		t.Fatal(err)
	}
	if kind, got, err := conn.ReadMessage(); err != nil || kind != websocket.BinaryMessage || !bytes.Equal(got, picture[:1<<19]) {
		t.Errorf("a picture came as %d bytes of kind %d, %v", len(got), kind, err)
	}
}

func TestWhatIsWrongIsSaid(t *testing.T) {
	w := newWorkshop(t)
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, c := range []struct{ address, listen, token, want string }{
		{w.URL, "127.0.0.1:0", "old", "rejected the API token in COMFYUME_TOKEN: it may be mistyped, expired"},
		{w.URL, "127.0.0.1:0", "", "no API token found: set COMFYUME_TOKEN"},
		{w.URL, taken.Addr().String(), token, "cannot listen on " + taken.Addr().String() + ": address already in use"},
		{"http://127.0.0.1:1", "127.0.0.1:0", token, "cannot reach http://127.0.0.1:1: connection refused"},
		{"ftp://x", "127.0.0.1:0", token, "is not a valid web address"},
	} {
		cmd := local.Command{Workshop: c.address, Listen: c.listen}
		if err := cmd.Run(t.Context(), local.Terminal{In: strings.NewReader(""), Out: io.Discard, Token: c.token}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestKeptTokenIsUsed: it was typed once, and lies in the person's own folder.
func TestKeptTokenIsUsed(t *testing.T) {
	w := newWorkshop(t)
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("HOME", dir)
	config, err := os.UserConfigDir()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(config, "comfyume", "token-"+strings.ReplaceAll(strings.TrimPrefix(w.URL, "http://"), ":", "_"))
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := local.Command{Workshop: w.URL, Listen: "127.0.0.1:0"}
	if err := cmd.Run(t.Context(), local.Terminal{In: strings.NewReader(""), Out: &ender{}}); err != nil {
		t.Error(err)
	}
}

// ender is a terminal at which somebody presses Ctrl-C as soon as anything is printed. It sends
// one signal only: a second could arrive after Run has removed its handler and kill the test.
type ender struct{ once sync.Once }

func (e *ender) Write(p []byte) (n int, err error) {
	e.once.Do(func() {
		var me *os.Process
		if me, err = os.FindProcess(os.Getpid()); err == nil {
			err = me.Signal(os.Interrupt)
		}
	})
	return len(p), err
}
