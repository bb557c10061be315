//go:build linux && real

package systemd_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const (
	enabledSite = "/etc/nginx/sites-enabled/zz-comfyume.conf"
	withSudo    = `sudo() { "$@"; }; ` // The test machines only have root.
)

// ownersSites has v1 and another site in one file. The other site is the default only because it comes first.
const ownersSites = `map $http_upgrade $connection_upgrade { default upgrade; '' close; }
upstream comfyume { server 127.0.0.1:3000; }
server {
    listen 443 ssl http2;
    server_name other.example.net;
    ssl_certificate /etc/ssl/certs/fullchain.pem;
    ssl_certificate_key /etc/ssl/private/privkey.pem;
    location / { return 200 "another site"; }
}
server {
    listen 80;
    server_name comfy.example.net;
    return 301 https://$host$request_uri;
}
server {
    listen 443 ssl http2;
    server_name comfy.example.net;
    ssl_certificate /etc/ssl/certs/fullchain.pem;
    ssl_certificate_key /etc/ssl/private/privkey.pem;
    location / { return 200 "v1"; }
}
`

// newNginxHost boots a server whose nginx serves v1 and another site with an expired certificate.
func newNginxHost(t *testing.T, n *systemd.Network) *systemd.Machine {
	t.Helper()
	m := n.NewMachine(t, "server", systemd.MachineOptions{Public: true})
	certificate, key := n.ExpiredCertificate(t, systemd.Domain, "other.example.net")
	m.WriteFile(t, "/etc/ssl/certs/fullchain.pem", certificate, 0o644)
	m.WriteFile(t, "/etc/ssl/private/privkey.pem", key, 0o600)
	m.Run(t, "apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq install nginx")
	m.WriteFile(t, "/etc/nginx/sites-available/sites", ownersSites, 0o644)
	m.Run(t, "ln -s ../sites-available/sites /etc/nginx/sites-enabled/; systemctl restart nginx")
	return m
}

// installBehindNginx returns the installer's output. v1 answers the questions about importing.
func installBehindNginx(t *testing.T, n *systemd.Network, m *systemd.Machine, install string, v1 ...systemd.Reply) string {
	t.Helper()
	const state = "find /etc/nginx -xtype f | sort | xargs sha256sum; pgrep nginx"
	before, usual := m.Run(t, state), newServerReplies(n)
	replies := append([]systemd.Reply{{After: usual[0].After, Line: "2"}, {After: "Run behind it?", Line: "y"}, usual[1]}, v1...)
	got := m.Converse(t, install, append(replies, usual[3:]...)...)
	expectUpgradeOutput(t, got, 0, dashboardLine)
	if m.Run(t, state) != before {
		t.Error("the installer changed or reloaded nginx")
	}
	return got.Output
}

func printedCommands(output string) []string {
	return regexp.MustCompile(`(?m)^     sudo .*`).FindAllString(output, -1)
}

// followPrintedSteps runs the installer's commands, none of which may disturb the other sites.
func followPrintedSteps(t *testing.T, m *systemd.Machine, output string) {
	t.Helper()
	commands := printedCommands(output)
	if len(commands) == 0 || !strings.HasSuffix(commands[len(commands)-1], "doctor") {
		t.Fatalf("the steps don't end with doctor:\n%s", output)
	}
	wasValid := m.Try("nginx -t").Code == 0
	for _, command := range commands[:len(commands)-1] {
		m.Run(t, withSudo+command)
		if wasValid {
			m.Run(t, "nginx -t")
		}
		checkOtherSites(t, m)
	}
	awaitAddress(t, m, status.OK, "reaches this workshop")
}

func checkOtherSites(t *testing.T, m *systemd.Machine) {
	t.Helper()
	m.Run(t, `curl -sk --resolve other.example.net:443:127.0.0.1 https://other.example.net | grep 'another site'
		curl -sk https://127.0.0.1 | grep 'another site'
		curl -s http://127.0.0.1 | grep 'Welcome to nginx'`)
}

// awaitAddress waits for a finding of doctor's, because nginx reloads in the background.
func awaitAddress(t *testing.T, m *systemd.Machine, level status.Level, text string) {
	t.Helper()
	systemd.Until(t, patience, "doctor says: "+text, func() error {
		c := runDoctor(t, m)
		for _, f := range c.Findings {
			if f.Check == "address" && f.Level == level && strings.Contains(f.What, text) {
				t.Log(describe(f), f.Cure)
				return nil
			}
		}
		return errors.New(c.String())
	})
}

// checkThroughProxy uses the workshop as user001 and the instructor. It exhausts user002's password attempts.
func checkThroughProxy(t *testing.T, m *systemd.Machine) {
	t.Helper()
	participant := m.Participant(t, "user001")
	if first, err := participant.Socket(t, "page").Next(patience); err != nil || first.Type != "status" {
		t.Errorf("ComfyUI's WebSocket sent %+v, %v", first, err)
	}
	const path, workflow = "/api/userdata/workflows%2Fname.json", `{"nodes":[]}`
	participant.JSON(t, "POST", path, workflow, nil)
	if got, err := request(participant, "GET", path, nil, nil); err != nil || string(got) != workflow {
		t.Errorf("the saved workflow is %s, %v", got, err)
	}
	link := m.Run(t, "comfyume-agent user link user001 | grep -o '"+systemd.URL+"/[^ ]*'")
	token := link[strings.LastIndexAny(link, "/=")+1:]
	if err := m.Try("curl -si -d link=" + token + " " + systemd.URL + "/login | grep -i 'set-cookie: __Host-comfyume=.*; secure'").Err(); err != nil {
		t.Errorf("%s gave no secure cookie: %v", link, err)
	}
	if script := m.Invite(t); !strings.Contains(script, systemd.URL) || strings.Contains(script, ":8480") {
		t.Error("the setup script doesn't use the public address")
	}
	checkLiveUpdates(t, m)
	checkLargeUpload(t, participant)
	checkUploadWindow(t)
	checkSignInLimit(t, m)
	checkOtherSites(t, m)
}

func checkLiveUpdates(t *testing.T, m *systemd.Machine) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, systemd.URL+"/admin/api/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("admin", systemd.AdminPassword)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	m.Run(t, "comfyume-agent user add latecomer")
	for events, line := bufio.NewReader(resp.Body), ""; !strings.Contains(line, "latecomer"); {
		if line, err = events.ReadString('\n'); err != nil {
			t.Fatalf("the dashboard never heard of the new participant: %v", err)
		}
	}
}

func checkLargeUpload(t *testing.T, c *e2e.Client) {
	t.Helper()
	const size = 300 << 20
	body, sum := bytes.NewBuffer(make([]byte, 0, size+4096)), sha256.New()
	form := multipart.NewWriter(body)
	part, err := form.CreateFormFile("image", "footage.mp4")
	if err == nil {
		_, err = io.CopyN(io.MultiWriter(part, sum), rand.Reader, size)
	}
	if err := errors.Join(err, form.Close()); err != nil {
		t.Fatal(err)
	}
	if code, _, reply, err := c.Do("POST", "/upload/image", body.Bytes(), "Content-Type", form.FormDataContentType()); code != http.StatusOK || err != nil {
		t.Fatalf("the upload got %d %s, %v", code, reply, err)
	}
	if got, err := request(c, "GET", "/view?type=input&filename=footage.mp4", nil, nil); err != nil || sha256.Sum256(got) != [32]byte(sum.Sum(nil)) {
		t.Errorf("the upload came back changed, with %d bytes: %v", len(got), err)
	}
}

// checkUploadWindow checks how much of an HTTP/2 upload nginx accepts per round trip.
func checkUploadWindow(t *testing.T) {
	t.Helper()
	conn, err := tls.Dial("tcp", systemd.Domain+":443", &tls.Config{NextProtos: []string{"h2"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	// Go's client hides the window, so this writes the frames of RFC 9113 itself.
	type frameHeader struct {
		_           byte // Frames are smaller than 64 kB.
		Length      uint16
		Type, Flags byte
		Stream      uint32
	}
	const headers, settings, windowUpdate, endHeaders = 1, 4, 8, 4
	var fields []byte
	for _, f := range [][2]string{{":method", "POST"}, {":scheme", "https"}, {":authority", systemd.Domain}, {":path", "/upload/image"}, {"content-length", "8000000"}} {
		fields = fmt.Appendf(fields, "\x00%c%s%c%s", len(f[0]), f[0], len(f[1]), f[1])
	}
	send := func(data any) error { return binary.Write(conn, binary.BigEndian, data) }
	err = errors.Join(conn.SetDeadline(time.Now().Add(patience)), send([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")), send(frameHeader{Type: settings}),
		send(frameHeader{Length: uint16(len(fields)), Type: headers, Flags: endHeaders, Stream: 1}), send(fields))
	window := uint32(64 << 10) // nginx's initial window
	for err == nil && window < 3<<20 {
		var frame frameHeader
		if err = binary.Read(conn, binary.BigEndian, &frame); err != nil {
			break
		}
		payload := make([]byte, frame.Length)
		_, err = io.ReadFull(conn, payload)
		if frame.Type == windowUpdate && frame.Stream == 1 {
			window += binary.BigEndian.Uint32(payload)
		}
	}
	if err != nil {
		t.Errorf("nginx accepts %d bytes per round trip, want 3 MB: %v", window, err)
	}
}

// checkSignInLimit tells the limit for one address from that for all addresses by its message.
func checkSignInLimit(t *testing.T, m *systemd.Machine) {
	t.Helper()
	const limited = "Too many incorrect passwords. Try again"
	attempt := 0
	systemd.Until(t, patience, "this address is limited", func() error {
		attempt++
		c := &e2e.Client{Base: systemd.URL, User: "user002", Pass: fmt.Sprint("wrong-", attempt)}
		_, _, reply, err := c.Do("GET", "/api/queue", nil, "X-Forwarded-For", fmt.Sprintf("10.0.%d.%d", attempt/256, attempt%256))
		if err == nil && !strings.Contains(string(reply), limited) {
			return errors.New(string(reply))
		}
		return err
	})
	if reply := m.Run(t, "curl -s -u user002:wrong "+systemd.URL+"/api/queue"); strings.Contains(reply, limited) {
		t.Errorf("another address shares the limit: %s", reply)
	}
}

func TestSystemdBehindNginx(t *testing.T) {
	systemd.Run(t, systemd.Options{LetsEncrypt: true}, func(n *systemd.Network) {
		n.PublishRelease(t)
		m, install := newNginxHost(t, n), deploymentScript(t, fromRelease)
		expectUpgradeOutput(t, m.Try(install), 2, "--behind-proxy")
		steps := installBehindNginx(t, n, m, install, systemd.Reply{After: "Enter to skip"})
		awaitAddress(t, m, failure, "expired on")
		followPrintedSteps(t, m, steps)
		if warnings := m.Run(t, "nginx -t 2>&1"); strings.Contains(warnings, "[warn]") {
			t.Error(warnings)
		}
		if again := m.Try(install); again.Code != 0 || printedCommands(again.Output) != nil {
			t.Errorf("with a working address, the installer said:\n%s", again.Output)
		}
		checkNewServer(t, m)
		checkThroughProxy(t, m)
		checkRenewal(t, m)

		// Only the three usual headers remain.
		m.Run(t, "sed -Ei '/_version|Upgrade|Connection|body_size|buffering|timeout/d' "+enabledSite+"; systemctl reload nginx")
		awaitAddress(t, m, failure, "blocks WebSockets")
		awaitAddress(t, m, failure, "refuses a 16 MB upload")
		checkRentingWaitsForTheAddress(t, n, m)

		const setDomain = "curl -fsS -u admin:" + systemd.AdminPassword + " http://127.0.0.1:8480/admin/api/settings --json "
		m.Run(t, setDomain+`'{"key": "domain", "value": "new.example.net"}'
			comfyume-agent install | grep 'server_name new.example.net'
			`+setDomain+`'{"key": "domain", "value": ""}'`)

		// v1's block is back, and its certificate is gone.
		m.Run(t, "sed -i s/v1.invalid/"+systemd.Domain+"/ /etc/nginx/sites-available/sites; systemctl restart nginx; rm /etc/ssl/certs/fullchain.pem")
		followPrintedSteps(t, m, m.Try(install).Output)

		m.Run(t, "systemctl stop nginx")
		awaitAddress(t, m, failure, "nothing is listening")
		direct := regexp.MustCompile(`without a proxy.*run: (.*)`).FindStringSubmatch(steps)[1]
		expectUpgradeOutput(t, m.Converse(t, withSudo+direct, systemd.Reply{After: "Use this certificate?", Line: "n"}, newServerReplies(n)[2]), 0, dashboardLine)
		awaitAddress(t, m, status.OK, "reaches this workshop")
	})
}

// TestSystemdFailedFirstStartResumes fails the frontend's download during an import, and follows the printed advice.
func TestSystemdFailedFirstStartResumes(t *testing.T) {
	systemd.Run(t, systemd.Options{LetsEncrypt: true}, func(n *systemd.Network) {
		n.PublishRelease(t)
		m, usual := newNginxHost(t, n), newServerReplies(n)
		m.WriteFile(t, "/root/v1/.env", "USER_CREDENTIALS_USER001=user001:the-old-password\n", 0o600)
		m.WriteFile(t, "/root/v1/data/user_data/user001/default/workflows/film.json", `{"nodes": []}`, 0o600)
		m.Run(t, "cp /etc/hosts hosts; { echo 127.0.0.1 pypi.org; sed s/pypi.org/unused.invalid/ hosts; } >/etc/hosts")
		replies := []systemd.Reply{
			{After: usual[0].After, Line: "2"}, {After: "Run behind it?", Line: "y"}, usual[1], {After: "Enter to skip", Line: "v1"}, {After: "htpasswd file"},
		}
		const advice = "sudo comfyume-agent install"
		expectUpgradeOutput(t, m.Converse(t, deploymentScript(t, fromRelease), append(replies, usual[3:]...)...), 1, advice)

		m.Run(t, "cat hosts >/etc/hosts; systemctl restart --no-block comfyume")
		systemd.Until(t, patience, "doctor advises resuming the import", func() error {
			if said := m.Try("comfyume-agent doctor").Output; !strings.Contains(said, "import from v1") || strings.Contains(said, "user add") {
				return errors.New(said)
			}
			return nil
		})
		resumed := m.Try(withSudo + advice)
		expectUpgradeOutput(t, resumed, 0, "Importing from v1")
		followPrintedSteps(t, m, resumed.Output)
		participant := &e2e.Client{Base: systemd.URL + "/user001", User: "user001", Pass: "the-old-password"}
		participant.JSON(t, "GET", "/userdata/workflows%2Ffilm.json", nil, nil)
		checkUploadWindow(t)
	})
}

// checkRentingWaitsForTheAddress starts with a proxy that blocks WebSockets, and repairs it.
func checkRentingWaitsForTheAddress(t *testing.T, n *systemd.Network, m *systemd.Machine) {
	t.Helper()
	m.WriteFile(t, "/srv/templates/first.json", plainVideoTemplate, 0o644)
	steps := m.Run(t, "COMFYUME_VERDA_CLIENT_ID="+verdamock.ClientID+" COMFYUME_VERDA_CLIENT_SECRET="+verdamock.ClientSecret+" comfyume-agent install --templates=/srv/templates")
	m.Run(t, "comfyume-agent rent on --budget='20 EUR' --max=1 --types=1H100.80S.30V")
	board := openDashboard(t)
	board.WaitText("Set up your course")
	board.Click("^Plan$")
	try := func(name, text, button string) {
		board.Click("^Rehearse$")
		board.WaitText(text)
		if got := board.Text(`document.querySelector("dialog [data-yes]")?.textContent ?? ""`); got != button || len(n.Verda.Instances()) > 0 {
			t.Fatalf("the dialog offers %q, and %d machines were rented", got, len(n.Verda.Instances()))
		}
		if dir := os.Getenv("COMFYUME_SCREENSHOTS"); dir != "" {
			board.Screenshot(filepath.Join(dir, name+".png"))
		}
	}
	expectUpgradeOutput(t, m.Try("comfyume-agent rent check --ignore-address-warning"), 1, "blocks WebSockets")
	try("address-failure", "blocks WebSockets", "")
	board.Click("^Close$")
	if strings.Contains(steps, "certbot") {
		t.Errorf("the steps replace a valid certificate:\n%s", steps)
	}
	followPrintedSteps(t, m, steps)

	// Like a router, an unused address of the test's network drops the server's requests to itself.
	m.Run(t, "cp /etc/hosts hosts; sed 's/^"+m.IP+" /"+m.IP+"50 /' hosts >/etc/hosts")
	awaitAddress(t, m, warning, "could not reach")
	expectUpgradeOutput(t, m.Try("comfyume-agent rent check"), 1, "add --ignore-address-warning")
	try("address-warning", "couldn't be checked", "Rent anyway")
	cancelRental := func(count int) {
		systemd.Until(t, patience, "the machine is rented and deleted", func() error {
			if len(n.Verda.Instances()) < count {
				return errors.New("it hasn't been rented")
			}
			return m.Try("comfyume-agent rent check --cancel | grep 'No rental check'").Err()
		})
	}
	board.Click("^Rent anyway$")
	cancelRental(1)
	m.Run(t, "systemd-run comfyume-agent rent check --ignore-address-warning")
	cancelRental(2)
	board.Goto("about:blank") // nginx is about to stop.
	m.Run(t, "cat hosts >/etc/hosts")
}
