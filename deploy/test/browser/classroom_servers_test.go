//go:build real

package browser_test

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

const (
	classSize   = 20
	participant = "user001"
	adminUser   = "admin"
)

// classroom is the servers that BenchmarkClassroom measures. Both sites use the same ComfyUI process.
type classroom struct {
	certificate *e2e.Certificate
	frontend    string // where agents unpack the frontend
	ours, peer  *site  // peer is nil if it is not measured
	recording   browser.Waterfall
	link        slowlink.Config // zero for slowlink.Classroom
}

// site is an HTTPS server, as reached without the link.
type site struct {
	name   string
	origin string
	prefix string // of the participant's ComfyUI
	api    *e2e.Client
}

func (c *classroom) sites() []*site {
	if c.peer == nil {
		return []*site{c.ours}
	}
	return []*site{c.ours, c.peer}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newClassroom(b *testing.B, withPeer bool) *classroom {
	browser.Require(b)
	cache := cmp.Or(*classroomCache, b.TempDir())
	c := &classroom{certificate: e2e.TrustedCertificate(b), frontend: frontendCache(b, cache)}
	var args []string
	if withPeer {
		args = []string{"--front-end-root", stockFrontend(b, cache)}
	}
	comfyUI := e2e.StartComfyUI(b, b.TempDir(), args...)
	_, c.ours = c.startGateway(b, e2e.Options{Args: []string{"--comfyui-url", comfyUI.Base}})
	waitForNode(b, c.ours.api, "SaveVideo")
	if withPeer {
		c.peer = c.startCaddy(b, comfyUI.Base)
	}
	return c
}

// frontendCache returns a folder for the agent's compressed frontend. Its name depends on the code that fills it.
func frontendCache(b *testing.B, cache string) string {
	sources, err := filepath.Glob("../../../roles/gateway/frontend/*.go")
	check(b, err)
	var code []byte
	for _, source := range sources {
		content, err := os.ReadFile(source)
		check(b, err)
		code = append(code, content...)
	}
	dir := filepath.Join(cache, fmt.Sprintf("agent-%.6x", sha256.Sum256(code)))
	check(b, os.MkdirAll(dir, 0o750))
	return dir
}

// stockFrontend unpacks the frontend that the agent serves, for ComfyUI to serve too.
func stockFrontend(b *testing.B, cache string) string {
	dir := filepath.Join(cache, "stock-"+usual)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	wheel, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), "comfyui_frontend_package-"+usual+"-py3-none-any.whl"))
	check(b, err)
	static, err := fs.Sub(wheel, "comfyui_frontend_package/static")
	check(b, err)
	partial := dir + ".partial"
	check(b, errors.Join(os.RemoveAll(partial), os.CopyFS(partial, static), wheel.Close()))
	check(b, os.Rename(partial, dir))
	return dir
}

func username(i int) string { return fmt.Sprintf("user%03d", i+1) }

func password(user string) string { return "secret-" + user }

// startGateway starts an agent with TLS and an account for everyone in the class.
func (c *classroom) startGateway(b *testing.B, o e2e.Options) (*e2e.Agent, *site) {
	o.StateDir, o.TLS = b.TempDir(), true
	check(b, os.Symlink(c.frontend, filepath.Join(o.StateDir, "frontend")))
	o.Args = append(o.Args, "--tls-cert", c.certificate.CertFile, "--tls-key", c.certificate.KeyFile, "--frontend-version", usual)
	for i := range classSize {
		o.Env = append(o.Env, fmt.Sprintf("USER_CREDENTIALS_%s=%s:%s", strings.ToUpper(username(i)), username(i), password(username(i))))
	}
	agent := e2e.Start(b, o)
	s := &site{name: "ours", origin: agent.URL, prefix: "/" + participant}
	s.api = s.client(participant)
	return agent, s
}

func (s *site) client(user string) *e2e.Client {
	return &e2e.Client{Base: s.origin + "/" + user, User: user, Pass: password(user)}
}

// signIn returns the cookies of a new session, and the path at which it starts.
func (s *site) signIn(b *testing.B, user string) (cookies []*http.Cookie, path string) {
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	form := url.Values{"name": {user}, "password": {password(user)}}
	if user != adminUser {
		form.Set("open", "comfyui") // The measured pages are relative to it, and a first visit would open Film.
	}
	response, err := client.PostForm(s.origin+"/login", form)
	check(b, err)
	check(b, response.Body.Close())
	if response.StatusCode != http.StatusSeeOther {
		b.Fatalf("signing in as %s: %s", user, response.Status)
	}
	return response.Cookies(), response.Header.Get("Location")
}

// waitForNode waits for a ComfyUI's description of a node. Until one has registered, the gateway
// infers descriptions from the templates, and puts them in the category "workshop".
func waitForNode(b testing.TB, api *e2e.Client, class string) {
	e2e.Until(b, 3*time.Minute, "the server knows the node "+class, func() bool {
		status, _, body, err := api.Do("GET", "/object_info/"+class, nil)
		return err == nil && status == http.StatusOK && bytes.Contains(body, []byte(class)) && !bytes.Contains(body, []byte(`"category":"workshop"`))
	})
}

// caddyfile is what a careful administrator would write: ComfyUI itself forbids caching its scripts.
const caddyfile = `{
	admin off
	auto_https off
	ocsp_stapling off
	servers {
		protocols h1 h2
	}
}
https://:%s {
	bind 127.0.0.1
	tls %q %q
	encode zstd gzip
	header /assets/* {
		defer
		Cache-Control "public, max-age=31536000, immutable"
	}
	reverse_proxy %s
}
`

func (c *classroom) startCaddy(b *testing.B, upstream string) *site {
	dir, port := b.TempDir(), e2e.FreePort(b)
	config := filepath.Join(dir, "Caddyfile")
	check(b, os.WriteFile(config, fmt.Appendf(nil, caddyfile, port, c.certificate.CertFile, c.certificate.KeyFile, upstream), 0o600))
	var output bytes.Buffer
	caddy := exec.CommandContext(b.Context(), "caddy", "run", "--config", config, "--adapter", "caddyfile")
	caddy.Env, caddy.Stderr = []string{"HOME=" + dir}, &output
	if err := caddy.Start(); err != nil {
		b.Fatalf("start Caddy: %v. Install the package caddy, or set PEER=0", err)
	}
	b.Cleanup(func() {
		if err := caddy.Wait(); b.Failed() { // The benchmark's context has killed it.
			b.Logf("Caddy exited (%v) after printing:\n%.2000s", err, output.Bytes())
		}
	})
	origin := "https://127.0.0.1:" + port
	s := &site{name: "peer", origin: origin, api: &e2e.Client{Base: origin}}
	waitForNode(b, s.api, "SaveVideo")
	// Otherwise a first visit shows the template browser instead of a workflow.
	s.api.JSON(b, "POST", "/settings", map[string]any{"Comfy.TutorialCompleted": true}, nil)
	return s
}
