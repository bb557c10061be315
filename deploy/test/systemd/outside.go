//go:build linux && real

package systemd

import (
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
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/standin"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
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
	goHost          = "dl.google.com"
	verdaHost       = "api.verda.com"
)

func outsideHosts() []string {
	return []string{controlHost, controlAPIHost, gitHost, indexHost, wheelHost, letsEncryptHost, fileHost, goHost, verdaHost, R2Host}
}

// startOutside starts the web server behind all of outsideHosts.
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

	mux := http.NewServeMux()
	toControl := httputil.NewSingleHostReverseProxy(control)
	toControl.ErrorLog = quiet
	mux.Handle(controlHost+"/", toControl)
	mux.Handle(controlAPIHost+"/", toControl)
	mux.Handle(gitHost+"/", &cgi.Handler{
		Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + n.path("git"), "GIT_HTTP_EXPORT_ALL=1"}, Stderr: io.Discard,
	})
	mux.HandleFunc(indexHost+"/simple/{project}/", wheels.serveProject)
	mux.HandleFunc(wheelHost+"/", wheels.serveWheel)
	for _, prefix := range []string{fileHost + "/", gitHost + releasePath, goHost + "/go/"} {
		mux.Handle(prefix, http.FileServer(http.Dir(n.path("files"))))
	}
	n.Verda = verdamock.New(verdamock.Config{Balance: 100, BootTime: time.Second, StopTime: 5 * time.Second})
	mux.Handle(verdaHost+"/", n.Verda)
	n.publishComfyUI(t)
	if n.options.R2 {
		mux.Handle(R2Host+"/", n.startR2(t))
	}
	if n.options.LetsEncrypt {
		mux.Handle(letsEncryptHost+"/", n.startPebble(t, certificate, key))
	}

	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must(t, err)
	plain, err := net.Listen("tcp", hubIP+":80")
	must(t, err)
	secure, err := tls.Listen("tcp", hubIP+":443", &tls.Config{Certificates: []tls.Certificate{pair}})
	must(t, err)
	for _, listener := range []net.Listener{plain, secure} {
		server := &http.Server{Handler: mux, ErrorLog: quiet}
		go func() { _ = server.Serve(listener) }() // until the isolated process exits
	}
}

// SetControlAway makes Tailscale's control server and API drop their connections and answer 503,
// or work again. The relay stays up.
func (n *Network) SetControlAway(away bool) { n.Control.SetUnavailable(away) }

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
		writeFile(t, filepath.Join(dir, "comfy", "cli_args.py"), standin.Parser, 0o644)
		writeFile(t, filepath.Join(dir, "requirements.txt"), "", 0o644)
		git("init")
		git("add", ".")
		git("commit", "--message=Stub")
	}
	git("tag", "--force", "v"+install.Tested)
}

// startPebble returns Let's Encrypt's API as served by Pebble, whose root becomes trusted.
func (n *Network) startPebble(t *testing.T, certificate, key string) http.Handler {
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
	return &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "https", api
		if r.Out.URL.Path == "/directory" {
			r.Out.URL.Path = "/dir"
		}
	}}
}
