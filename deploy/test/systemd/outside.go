//go:build linux && real

package systemd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

const (
	controlHost     = "controlplane.tailscale.com"
	controlAPIHost  = "api.tailscale.com"
	gitHost         = "github.com"
	indexHost       = "pypi.org"
	wheelHost       = "files.pythonhosted.org"
	letsEncryptHost = "acme-v02.api.letsencrypt.org"
	fileHost        = "models.example.net"
)

func outsideHosts() []string {
	return []string{controlHost, controlAPIHost, gitHost, indexHost, wheelHost, letsEncryptHost, fileHost}
}

// outside is the web server behind all of outsideHosts.
type outside struct {
	mux *http.ServeMux

	mu         sync.Mutex
	control    context.Context // cancelled while the control server is away
	endControl context.CancelFunc
}

func (n *Network) startOutside(t *testing.T) {
	t.Helper()
	var err error
	n.Control, err = controltest.Start(controltest.Config{IP: netip.MustParseAddr(hubIP)})
	must(t, err)
	control, err := url.Parse(n.Control.URL())
	must(t, err)
	git, err := exec.LookPath("git")
	must(t, err)
	certificate, key := n.authority.issue(t, outsideHosts()...)
	wheels := packageIndex{uvWheelDir(t), os.Getenv("COMFYUME_WHEEL_DIR")}
	quiet := log.New(io.Discard, "", 0)

	o := &outside{mux: http.NewServeMux()}
	n.outside = o
	n.SetControlAway(false)
	toControl := httputil.NewSingleHostReverseProxy(control)
	toControl.ErrorLog = quiet
	o.mux.Handle(controlHost+"/", o.unlessAway(toControl))
	o.mux.Handle(controlAPIHost+"/", o.unlessAway(toControl))
	o.mux.Handle(gitHost+"/", &cgi.Handler{
		Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + n.path("git"), "GIT_HTTP_EXPORT_ALL=1"}, Stderr: io.Discard,
	})
	o.mux.HandleFunc(indexHost+"/simple/{project}/", wheels.serveProject)
	o.mux.HandleFunc(wheelHost+"/", wheels.serveWheel)
	o.mux.Handle(fileHost+"/", http.FileServer(http.Dir(n.path("files"))))
	n.publishComfyUI(t)
	if n.options.LetsEncrypt {
		n.startPebble(t, certificate, key)
	}

	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must(t, err)
	plain, err := net.Listen("tcp", hubIP+":80")
	must(t, err)
	secure, err := tls.Listen("tcp", hubIP+":443", &tls.Config{Certificates: []tls.Certificate{pair}})
	must(t, err)
	for _, listener := range []net.Listener{plain, secure} {
		server := &http.Server{Handler: o.mux, ErrorLog: quiet}
		go func() { _ = server.Serve(listener) }() // until the isolated process exits
	}
}

// SetControlAway makes Tailscale's control server and API drop their connections and answer 503,
// or work again. The relay stays up.
func (n *Network) SetControlAway(away bool) {
	o := n.outside
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case away:
		o.endControl()
	case o.control == nil || o.control.Err() != nil:
		o.control, o.endControl = context.WithCancel(context.Background())
	}
}

func (o *outside) unlessAway(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.mu.Lock()
		control := o.control
		o.mu.Unlock()
		if control.Err() != nil {
			http.Error(w, "Service Unavailable", http.StatusServiceUnavailable)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(control, cancel)()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// Publish makes a file available for download, and returns its link.
func (n *Network) Publish(t testing.TB, name string, content []byte) string {
	t.Helper()
	writeFile(t, n.path("files", name), string(content), 0o644)
	return "https://" + fileHost + "/" + name
}

// ComfyUIRepository is the Git folder that machines see as ComfyUI's on GitHub. At first, its only
// release is install.Tested.
func (n *Network) ComfyUIRepository() string { return n.path("git/Comfy-Org/ComfyUI") }

func (n *Network) publishComfyUI(t testing.TB) {
	t.Helper()
	dir := n.ComfyUIRepository()
	git := func(args ...string) {
		output(t, exec.Command("git", append([]string{"-C", dir, "-c", "user.name=test", "-c", "user.email=test@example.net"}, args...)...))
	}
	must(t, os.MkdirAll(dir, 0o755))
	if n.options.RealComfyUI {
		git("clone", "--bare", "--shared", "--no-tags", realComfyUI(t), ".")
	} else {
		writeFile(t, filepath.Join(dir, "main.py"), stubMain, 0o644)
		writeFile(t, filepath.Join(dir, "requirements.txt"), "", 0o644)
		git("init")
		git("add", ".")
		git("commit", "--message=Stub")
	}
	git("tag", "--force", "v"+install.Tested)
}

// startPebble serves Let's Encrypt's API with Pebble, and adds its root to the trusted certificates.
func (n *Network) startPebble(t *testing.T, certificate, key string) {
	t.Helper()
	const api, management = "127.0.0.1:14000", "127.0.0.1:15000"
	writeFile(t, n.path("pebble.pem"), certificate+key, 0o600)
	writeFile(t, n.path("pebble.json"), fmt.Sprintf(
		`{"pebble": {"listenAddress": %q, "managementListenAddress": %q, "certificate": %[3]q, "privateKey": %[3]q, "httpPort": 80, "tlsPort": 443}}`,
		api, management, n.path("pebble.pem")), 0o600)
	cmd := n.tool("usr/bin/pebble", "-config", n.path("pebble.json"))
	cmd.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0"}
	must(t, cmd.Start())

	// Go reads the system's roots only once, and Pebble's root is not among them yet.
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(n.authority.certificatePEM))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: letsEncryptHost}}
	var root []byte
	Until(t, 2*time.Minute, "Pebble has a root certificate", func() error {
		resp, err := (&http.Client{Transport: transport}).Get("https://" + management + "/roots/0")
		if err != nil {
			return err
		}
		root, err = io.ReadAll(resp.Body)
		must(t, resp.Body.Close())
		return err
	})
	writeFile(t, n.path("trusted.pem"), n.authority.certificatePEM+string(root), 0o644)
	n.outside.mux.Handle(letsEncryptHost+"/", &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "https", api
		if r.Out.URL.Path == "/directory" {
			r.Out.URL.Path = "/dir"
		}
	}})
}
