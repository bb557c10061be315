package nginx_test

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ahelme/comfyume/agent/internal/nginx"
)

const domain = "comfy.example.net"

func host(sites string) fstest.MapFS {
	return fstest.MapFS{
		"etc/nginx/nginx.conf":                     {Data: []byte("include modules/*.conf; http { include conf.d/*.conf; include /etc/nginx/sites-enabled/*; }")},
		"etc/nginx/sites-enabled/my sites":         {Data: []byte(sites)},
		"etc/nginx/sites-enabled/.swap":            {Data: []byte("server { server_name comfy.example.net; }")},
		"etc/nginx/sites-enabled/zz-comfyume.conf": {Data: []byte("server { server_name comfy.example.net; }")},
		"etc/nginx/snippets/tls":                   {Data: []byte("ssl_certificate a.pem; ssl_certificate_key /b.pem;")},
	}
}

func read(t *testing.T, sites string) *nginx.Config {
	t.Helper()
	c, err := nginx.Read(host(sites))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSiteListensLikeTheOthers(t *testing.T) {
	for theirs, want := range map[string]string{
		"": "80;443 ssl http2;",
		"listen 80 default_server; listen [::]:80;":          "80;[::]:80;443 ssl http2;[::]:443 ssl http2;",
		"listen *:443 ssl reuseport; listen 8443;":           "80;443 ssl;",
		"listen 192.0.2.1; listen 192.0.2.1:443 http2;":      "192.0.2.1:80;192.0.2.1:443 ssl http2;",
		"listen [::]:443 ssl ipv6only=off; listen 443 quic;": "[::]:80;[::]:443 ssl;",
	} {
		got := ""
		for line := range strings.Lines(read(t, "server {"+theirs+"}").Render(nginx.Site{})) {
			if args, ok := strings.CutPrefix(line, "    listen "); ok {
				got += args[:strings.Index(args, ";")+1]
			}
		}
		if got != want {
			t.Errorf("beside %q: got %q, want %q", theirs, got, want)
		}
	}
}

func TestOnlyTheDomainIsReleased(t *testing.T) {
	const sites = `# server { server_name comfy.example.net; }
server { server_name www.comfy.example.net; return 200 "} comfy.example.net;"; set $a ${b}c; }
server { listen 80 default_server; server_name other.example.net NAME comfy.example.net.au; root /srv/comfy.example.net; }
server { include snippets/tls; location / { } server_name
"NAME"; }
`
	text := strings.ReplaceAll(sites, "NAME", "Comfy.example.net")
	c := read(t, text)
	if got := c.Certificates(domain); len(got) != 1 || got[0] != [2]string{"/etc/nginx/a.pem", "/b.pem"} {
		t.Errorf("got the certificates %q", got)
	}
	if runtime.GOOS != "linux" {
		t.Skip("optional: the commands need GNU sed")
	}
	for _, command := range c.ReleaseCommands(domain) {
		script, ok := strings.CutSuffix(strings.TrimPrefix(command, "sudo sed -i --follow-symlinks"), "'/etc/nginx/sites-enabled/my sites'")
		if !ok {
			t.Fatalf("%s changes another file", command)
		}
		sed := exec.CommandContext(t.Context(), "sh", "-c", "sed"+script)
		sed.Stdin = strings.NewReader(text)
		out, err := sed.Output()
		if err != nil {
			t.Fatal(err)
		}
		text = string(out)
	}
	if text != strings.ReplaceAll(sites, "NAME", nginx.RetiredName) || read(t, text).ReleaseCommands(domain) != nil {
		t.Errorf("the commands left:\n%s", text)
	}
}

func TestUnusableConfigurationIsAnError(t *testing.T) {
	for _, root := range []fstest.MapFS{{}, host("include sites-enabled/*;"), {"etc/nginx/nginx.conf": {Data: []byte(`}}; { http { "`)}}} {
		if _, err := nginx.Read(root); err == nil {
			t.Errorf("%v was accepted", root)
		}
	}
}
