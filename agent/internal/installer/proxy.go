package installer

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/nginx"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
)

const (
	nginxSiteFile  = "/etc/comfyume/nginx.conf"
	firstProxyPort = 8480

	dockerNote = "A proxy in Docker can only reach ComfyuME with network_mode: host. If the container only serves v1, stopping it is simpler."
)

func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback())
}

func isBehindProxy(cfg *config.Config) bool {
	return cfg.Has(cluster.Gateway) && sitename.Valid(cfg.Domain) && !cfg.Dev && !cfg.ServesTLS() && isLoopback(cfg.GatewayListen)
}

// setProxyFlags leaves HTTPS to the proxy. It keeps an installed loopback port, which the proxy may already use.
func (in *Installer) setProxyFlags(installed map[string]string) error {
	flags := map[string]string{"tls-cert": "", "tls-key": "", "acme-accept-terms": "", "redirect-listen": ""}
	if isLoopback(installed["gateway-listen"]) {
		flags["gateway-listen"] = installed["gateway-listen"]
	}
	maps.Copy(flags, in.Flags)
	in.Flags = flags
	for port := firstProxyPort; flags["gateway-listen"] == ""; port++ {
		listener, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err == nil {
			flags["gateway-listen"] = listener.Addr().String()
			return listener.Close()
		}
		if port == firstProxyPort+100 {
			return refuse("could not find a free port (%v). Choose one with --gateway-listen=127.0.0.1:PORT", err)
		}
	}
	return nil
}

// ProxySteps explains how to connect the reverse proxy to an installed gateway, and saves the site
// for nginx. It returns "" if the gateway isn't behind a proxy.
func (in *Installer) ProxySteps(ctx context.Context, cfg *config.Config) (string, error) {
	if !isBehindProxy(cfg) {
		return "", nil
	}
	secure, _ := in.portOwner(ctx, "443")
	plain, _ := in.portOwner(ctx, "80")
	program, note := cmp.Or(secure, plain), ""
	host, err := nginx.Read(os.DirFS(in.System.Path("/")))
	switch {
	case err == nil && (program == "nginx" || program == ""):
		return in.nginxSteps(host, cfg)
	case program == "nginx":
		note = fmt.Sprintf("nginx's configuration could not be read: %v\n", err)
	case program == "docker-proxy":
		note = dockerNote + "\n"
	}
	return fmt.Sprintf(`To finish, set up your reverse proxy. It must:
  - serve https://%s with a valid certificate, preferably over HTTP/2
  - forward every request to http://%s, without decoding %%2F in its path
  - keep the Host header, and set X-Forwarded-Proto and X-Forwarded-For
  - pass WebSockets, accept uploads of any size, and not buffer responses
  - allow 3 MB of an HTTP/2 upload in flight (in nginx: client_body_buffer_size 3m;)
%sThen check it with: %s
%s%s
`, cfg.Domain, cfg.GatewayListen, note, cure.CheckProxy.Say(), in.bbrAdvice(cfg), cure.ServeDirectly.Say()), nil
}

// bbrAdvice says how to make BBR the default, because the gateway can't select it for a proxy's connections.
func (in *Installer) bbrAdvice(cfg *config.Config) string {
	current, err := os.ReadFile(in.System.Path("/proc/sys/net/ipv4/tcp_congestion_control"))
	if cfg.DisableBBR || err == nil && strings.TrimSpace(string(current)) == "bbr" {
		return ""
	}
	return "To start videos sooner for distant participants, switch this whole server to BBR congestion control (optional):\n" +
		"  sudo sysctl net.ipv4.tcp_congestion_control=bbr | sudo tee /etc/sysctl.d/90-comfyume.conf\n"
}

func (in *Installer) nginxSteps(host *nginx.Config, cfg *config.Config) (string, error) {
	var steps strings.Builder
	count := 0
	step := func(title string, commands ...string) {
		count++
		_, _ = fmt.Fprintf(&steps, "\n%d. %s\n     %s\n", count, title, strings.Join(commands, "\n     "))
	}
	site := nginx.Site{Domain: cfg.Domain, Upstream: cfg.GatewayListen}
	var note string
	name := "comfyume-" + cfg.Domain // A certificate named after the domain may also cover other sites.
	live := certbotDir + "/live/" + name
	for _, pair := range host.Certificates(cfg.Domain) {
		switch missing := !exists(in.System.Path(pair[0])); {
		case missing && pair[0] == live+"/fullchain.pem":
			step("Remove ComfyuME's earlier block, whose certificate is missing:", host.DisableCommand())
		case missing:
			step("nginx can't reload, because a block names a certificate that is missing. Put a temporary one in its place:", nginx.PlaceholderCommands(pair[0], pair[1])...)
		case in.renewalPlugin(pair[0]) == "webroot":
			note = "\nYour old certificate renews through the old site. If other sites use it too, run: sudo certbot renew -a nginx --force-renewal --cert-name " + filepath.Base(filepath.Dir(pair[0]))
		case in.canKeepCertificate(cfg.Domain, pair[0], pair[1]):
			site.Cert, site.Key = pair[0], pair[1]
		}
	}
	enable := "Enable the new block. It uses your existing certificate, so keep renewing that:"
	if site.Cert == "" {
		site.Cert, site.Key, enable = live+"/fullchain.pem", live+"/privkey.pem", "Enable the new block:"
		commands := []string{
			"sudo apt-get update && sudo apt-get install -y python3-certbot-nginx",
			fmt.Sprintf("sudo systemctl start nginx && sudo certbot certonly --nginx --keep-until-expiring --cert-name %s -d %s --deploy-hook 'systemctl reload nginx'", name, cfg.Domain),
		}
		if exists(in.System.Path("/snap/bin/certbot")) {
			commands = commands[1:]
		}
		step("Get a certificate from Let's Encrypt. certbot renews it automatically:", commands...)
	}
	if commands := host.ReleaseCommands(cfg.Domain); commands != nil {
		step(fmt.Sprintf("Disable the old site for this domain. This only changes its server_name to %s, which you can change back. v1 keeps running until you stop it:", nginx.RetiredName), commands...)
	}
	step(enable, host.EnableCommands(site, nginxSiteFile)...)
	step("Check the address. You can ignore what doctor says about GPUs, backups and rehearsals for now:", cure.CheckProxy.Say())
	text := host.Render(site)
	if _, err := in.writeFiles([]file{{nginxSiteFile, []byte(text), 0o644}}); err != nil {
		return "", err
	}
	return fmt.Sprintf("This nginx server block is saved in %s:\n\n%s\nnginx was not changed. To finish, run these commands one at a time, and stop if one fails.\n%s%s\n%s%s\n",
		nginxSiteFile, text, &steps, note, in.bbrAdvice(cfg), cure.ServeDirectly.Say()), nil
}

// canKeepCertificate reports whether browsers will accept a certificate for at least two weeks.
func (in *Installer) canKeepCertificate(domain, cert, key string) bool {
	f, err := certificate.Load(certificate.Config{Cert: in.System.Path(cert), Key: in.System.Path(key), Host: func() string { return domain }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil || f.Valid() != nil {
		return false
	}
	options := x509.VerifyOptions{Intermediates: x509.NewCertPool(), CurrentTime: time.Now().AddDate(0, 0, 14)}
	for _, issuer := range f.Chain()[1:] {
		options.Intermediates.AddCert(issuer)
	}
	_, err = f.Leaf().Verify(options)
	return err == nil
}
