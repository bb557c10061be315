package agent_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
)

// under asks a site under a name that leads to it.
func under(t *testing.T, site, method, target, host string, header ...string) (status int, body string) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(site, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%s\r\n\r\n", method, target, host, strings.Join(header, "\r\n"))
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		t.Fatalf("%s %s as %s: %v", method, target, host, err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(raw)
}

// TestSitesAnswerToTheirOwnNames asks each site of a node under its own names and
// under others, as a page could whose name leads here (DNS rebinding).
func TestSitesAnswerToTheirOwnNames(t *testing.T) {
	cfg := dev(t, t.TempDir())
	cfg.Domain, cfg.WebNames = "comfy.example.net", []string{"studio.lan"}
	r := start(t, cfg)
	r.ready()
	machine, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	port := r.door[strings.LastIndex(r.door, ":"):]
	for _, site := range []string{r.door, r.site} {
		for _, host := range []string{"evil.example", "evil.example" + port, "127.0.0.1.evil.example", "localhost.evil.example"} {
			if got, body := under(t, site, "GET", "/healthz", host); got != 403 || strings.Contains(body, `"ready"`) {
				t.Errorf("%s answers as %s: %d %s", site, host, got, body)
			}
		}
		for _, host := range []string{"127.0.0.1" + port, "localhost" + port, "192.168.1.20" + port, "[::1]" + port, "comfy.example.net", "studio.lan" + port, machine + port, machine + ".local" + port} {
			if got, body := under(t, site, "GET", "/healthz", host); got != 200 {
				t.Errorf("%s as %s: %d %s", site, host, got, body)
			}
		}
	}

	const upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="
	basic := "Authorization: Basic dXNlcjAwMTpzZWNyZXQ="
	if got, _ := under(t, r.door, "GET", "/user001/ws?clientId=x", "evil.example", basic, upgrade); got != 403 {
		t.Errorf("a socket under a foreign name: %d", got)
	}
	if got, body := under(t, r.door, "GET", "/", "studio.example.org", "Accept: text/html"); got != 403 || !strings.Contains(body, "<h1>") ||
		!strings.Contains(body, "https://comfy.example.net/") && !strings.Contains(body, r.door) || !strings.Contains(body, "--web-names=studio.example.org ") {
		t.Errorf("a person reads: %d %s", got, body)
	}
	// A proxy that puts its own name for the gateway in the place of the one that was opened.
	for said, want := range map[string]int{"comfy.example.net": 200, "evil.example": 403} {
		if got, _ := under(t, r.door, "GET", "/healthz", "127.0.0.1"+port, "X-Forwarded-Host: "+said); got != want {
			t.Errorf("a proxy that says %s: %d", said, got)
		}
	}
	if got, _ := under(t, r.door, "GET", "/healthz", "evil.example", "X-Forwarded-Host: comfy.example.net"); got != 403 {
		t.Errorf("a foreign page that says it is the proxy: %d", got)
	}
}
