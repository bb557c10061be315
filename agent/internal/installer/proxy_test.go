package installer

import (
	"context"
	"net"
	"strings"
	"testing"
)

func TestGuideRunsBehindAnotherProgram(t *testing.T) {
	for program, want := range map[string]string{"nginx": "certbot certonly", "caddy": "pass WebSockets", "docker-proxy": "network_mode: host"} {
		m := newMachine(t)
		write(t, m.system.Path("/etc/nginx/nginx.conf"), "http { include conf.d/*.conf; }")
		m.system.Run = func(ctx context.Context, name string, args ...string) (string, error) {
			if name == "ss" {
				return `users:(("` + program + `",pid=7,fd=6))`, nil
			}
			return m.run(ctx, name, args...)
		}
		g := m.guide("1", "n", "1", "y", "comfy.example.net", goodSecret, goodPassword, goodPassword)
		delete(g.Flags, "gateway-listen")
		_, err := g.Run(t.Context())
		expectTexts(t, err, "--behind-proxy", "not installed")
		result, err := g.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		steps, err := g.ProxySteps(t.Context(), &result.Config)
		if saved := m.read(nginxSiteFile); err != nil || (saved != "") != (program == "nginx") || !strings.Contains(steps, saved) {
			t.Errorf("%s: saved %q, %v", program, saved, err)
		}
		expectTexts(t, steps, want, "http://127.0.0.1:", m.settings().Text("gateway-listen"), "client_body_buffer_size 3m;", "tcp_congestion_control=bbr")
		write(t, m.system.Path("/proc/sys/net/ipv4/tcp_congestion_control"), "bbr\n")
		if steps, err := g.ProxySteps(t.Context(), &result.Config); err != nil || strings.Contains(steps, "BBR") {
			t.Errorf("%s: with BBR already on, got %v and:\n%s", program, err, steps)
		}
	}
}

func TestBehindProxyDropsTheCertificateAndKeepsItsPort(t *testing.T) {
	m := newMachine(t)
	behind := func(flags string) *Installer {
		in := m.installer(flags)
		in.BehindProxy = true
		return in
	}
	m.mustRun(m.installer("--roles=gateway,queue --gateway-listen=:0 " + writeCertificate(t, t.TempDir())))
	_, err := behind("").Systemd(t.Context())
	expectTexts(t, err, "--domain", "Nothing was changed")
	cfg := m.mustRun(behind("--domain=comfy.example.net")).Config
	service, err := net.Listen("tcp", cfg.GatewayListen)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = service.Close() }()
	if cfg.ServesTLS() || m.mustRun(behind("")).Changed {
		t.Errorf("it kept the certificate or changed its port:\n%s", &m.output)
	}
	other := behind("")
	if err := other.setProxyFlags(nil); err != nil || other.Flags["gateway-listen"] == cfg.GatewayListen {
		t.Errorf("a new installation chose a port that is in use: %v", err)
	}
}
