//go:build e2e

package e2e_test

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// inbox is a webhook, an ntfy and a mail server. It keeps titles, by kind.
type inbox struct {
	mu     sync.Mutex
	titles map[string][]string
	notify string
}

func (in *inbox) got(t *testing.T, kind, title string, text []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.titles[kind] = append(in.titles[kind], title); kind == "ntfy" {
		t.Logf("%s: %q", title, text)
	}
}

func newInbox(t *testing.T) *inbox {
	in := &inbox{titles: map[string][]string{}}
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var m struct{ Title string }
		mac := hmac.New(sha256.New, []byte("topsecret"))
		if mac.Write(body); r.URL.Path == "/topsecret" {
			in.got(t, "ntfy", r.Header.Get("Title"), body)
		} else if json.Unmarshal(body, &m) == nil && r.Header.Get("X-Hub-Signature-256") == fmt.Sprintf("sha256=%x", mac.Sum(nil)) {
			in.got(t, "webhook", m.Title, body)
		}
	}))
	t.Cleanup(web.Close)
	ln := listening(t)
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			c := textproto.NewConn(conn)
			_ = c.PrintfLine("220 here")
			for line, err := c.ReadLine(); err == nil; line, err = c.ReadLine() {
				if line == "DATA" {
					_ = c.PrintfLine("354 go on")
					raw, _ := c.ReadDotBytes()
					if m, err := mail.ReadMessage(bytes.NewReader(raw)); err == nil && m.Header.Get("To") == "<me+class@example.net>" {
						in.got(t, "smtp", strings.TrimPrefix(m.Header.Get("Subject"), "ComfyuME: "), raw)
					}
				}
				_ = c.PrintfLine("%s", cmp.Or(map[string]string{"EHLO": "250-here\r\n250 AUTH PLAIN", "AUTH": "235 in", "QUIT": "221 bye"}[line[:4]], "250 ok"))
			}
			_ = c.Close()
		}
	}()
	in.notify = targets(web.Listener.Addr(), ln.Addr())
	return in
}

func listening(t *testing.T) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

func targets(web, smtp net.Addr) string {
	return fmt.Sprintf("--notify=http://%s/hook,ntfy+http://%[1]s/topsecret,smtp://me:topsecret@%s?from=w@example.net&to=me+class@example.net", web, smtp)
}

// has waits until all three have exactly one message of each title.
func (in *inbox) has(t *testing.T, before string, titles ...string) {
	t.Helper()
	for _, title := range titles {
		fits := regexp.MustCompile("(?m)^" + before + title + "$")
		for _, kind := range []string{"webhook", "ntfy", "smtp"} {
			e2e.Until(t, time.Minute, kind+" has one "+before+title, func() bool {
				in.mu.Lock()
				defer in.mu.Unlock()
				return len(fits.FindAllString(strings.Join(in.titles[kind], "\n"), -1)) == 1
			})
		}
	}
}

func TestEachCauseIsToldOnceAndWhenItIsOver(t *testing.T) {
	t.Parallel()
	in, disk, dir := newInbox(t), smallDisk(t), t.TempDir()
	shell(t, dir, "mkdir keep")
	s := modelShop{hall: e2e.Hall(t)}
	s.Agent = e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: s.hall, Name: "mello", Env: []string{"COMFYUME_NOTIFY_SECRET=topsecret"}, Args: []string{in.notify, "--notify-after=1s", "--backup-to=dir:" + dir + "/keep"}})
	start := func(roles, name, state string, args ...string) *e2e.Agent {
		return e2e.Start(t, e2e.Options{Roles: roles, Hall: s.hall, Name: name, StateDir: state, Args: args})
	}
	does(t, s.Agent, "notify", "test")
	start("queue", "door", "", append(lonely(t, dir, 3, false), "--roles=gateway", "--gateway-listen=127.0.0.1:0", "--node-docs=false")...)
	shell(t, disk, "fallocate -l 75M ballast")
	stuck := start("gpu", "stuck", disk+"/state", "--comfyui-version=1.0.0", "--comfyui-args=--cpu", "--share", dir+"/late", "--gpu-price=900 EUR", "--idle-after=1s")
	s.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 8, "a")}, nil)
	does(t, s.Agent, "cost", "budget", "0.0001", "EUR")
	all := []string{`Disk on stuck is \d+% full`, "Backup problem on mello", "Certificate on door expires soon", "No GPU available", "stuck is idle and costing money", "100% of budget spent", "stuck setup failed"}
	in.has(t, "", append(all, "Test")...)
	s.fails(t, "the budget has been spent", "node", "invite", "--gpu")

	shell(t, disk, "rm ballast")
	lonely(t, dir, 90, false)
	does(t, s.Agent, "backup", "init", "--kit="+dir+"/kit")
	does(t, s.Agent, "backup", "run")
	does(t, s.Agent, "cost", "budget", "none")
	start("gpu", "verda", "", "--comfyui-url=sketch")
	in.has(t, "Resolved: ", all[0])
	does(t, stuck, "node", "leave", "--yes")
	in.has(t, "Resolved: ", all...)
	in.has(t, "", all...)
	if shown := s.Output() + does(t, s.Agent, "config", "show") + shell(t, s.StateDir, "cat *.json"); strings.Contains(shown, "topsecret") {
		t.Error("a secret is shown or stored")
	}
	fmt.Printf("notify causes=%d targets=3 each=1 resolved=%[1]d\n", len(all))
}

// Two workshops in turn, each with a red backup. One has three targets that take a connection and never answer.
func TestBenchDeadTargets(t *testing.T) {
	if os.Getenv("COMFYUME_BENCH") == "" {
		t.Skip("a measurement; `make bench` runs it")
	}
	deaf, rounds, n := listening(t).Addr(), 10, 100
	if os.Getenv("COMFYUME_BENCH") == "short" {
		rounds, n = 1, 5
	}
	var took [2]time.Duration
	var shops [2]*e2e.Agent
	for i, arg := range []string{"--node-docs=true", targets(deaf, deaf)} {
		shops[i] = e2e.Start(t, e2e.Options{Args: []string{arg, "--notify-after=1s", "--backup-to=dir:" + t.TempDir()}})
	}
	for r := range 2 * rounds {
		i, began := (r+r/2)%2, time.Now()
		c := shops[i].Client("user001")
		ws := c.Socket(t, "tab")
		for j := range n {
			id := fmt.Sprint(r, "-", j)
			c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(r*n+j, 8, "a"), "client_id": "tab", "prompt_id": id}, nil)
			ws.UntilEnd(t, id, time.Minute)
		}
		took[i] += time.Since(began)
	}
	if rounds > 1 {
		modelShop{Agent: shops[1]}.says(t, "cannot deliver notifications to", "status")
	}
	fmt.Printf("dead_targets jobs=%d a_second=%.1f without=%.1f ratio=%.2f\n", rounds*n, float64(rounds*n)/took[1].Seconds(), float64(rounds*n)/took[0].Seconds(), took[0].Seconds()/took[1].Seconds())
}

// The alerts fire when they should, and they and Grafana's panels name only what the agent tells.
func TestMonitoringFiles(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed: it comes with Prometheus")
	}
	const dir = "../../monitoring"
	var board struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(shell(t, dir, "cat grafana.json")), &board); err != nil || len(board.Panels) == 0 {
		t.Fatal(err)
	}
	rules := "groups:\n- name: panels\n  rules:\n"
	for i, p := range board.Panels {
		rules += fmt.Sprintf("  - {record: panel%d, expr: %q}\n", i, p.Targets[0].Expr)
	}
	shell(t, dir, "promtool test rules rules_test.yml; promtool check rules rules.yml "+write(t, t.TempDir(), map[string]string{"panels": rules})+"/panels")
	a := e2e.Start(t, e2e.Options{Roles: "queue", Hall: e2e.Hall(t), Name: "mello", Args: append(lonely(t, t.TempDir(), 3, false),
		"--dev", "--roles=gateway,gpu", "--gateway-listen=127.0.0.1:0", "--gpu-price=1 EUR", "--backup-to=dir:"+t.TempDir())})
	modelShop{Agent: a}.says(t, "idle", "worker", "ls")
	for name := range strings.FieldsSeq(shell(t, dir, "grep -oh 'comfyume_[a-z_]*' * | sort -u")) {
		e2e.Until(t, time.Minute, "the agent tells "+name, func() bool { return strings.Contains(site(t, a, "/metrics"), "# TYPE "+name+" ") })
	}
}
