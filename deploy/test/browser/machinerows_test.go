//go:build browser

package browser_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
	"github.com/ahelme/comfyume/roles/sketch"
)

// awaitMachineState waits until a machine has exactly one row, in the given state.
func awaitMachineState(board *browser.Page, name, state string) {
	board.When(fmt.Sprintf(`[...document.querySelectorAll('[data-machine=%q]')].map((row) => row.dataset.state).join() === %q`, name, state))
}

// rowName returns the name that pages use for the machine with a host name.
func rowName(board *browser.Page, host string) string {
	name := fmt.Sprintf(`document.querySelector('[data-machine=%q] .name')?.textContent`, host)
	board.When(name)
	return board.Text(name)
}

func TestReplacingASilentMachineByHand(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	var notified atomic.Bool
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && bytes.Contains(body, []byte(`"code":"rental-not-responding"`)) {
			notified.Store(true)
		}
	}))
	t.Cleanup(webhook.Close)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	a, board := startWithoutGPU(t, account, "--notify="+webhook.URL, "--notify-after=1s")
	prints := func(pattern string, args ...string) {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput()
		if !regexp.MustCompile(pattern).Match(out) { // status exits with an error while the workshop is stopped
			t.Fatalf("%v: got %v, want %q in:\n%s", args, err, pattern, out)
		}
	}
	awaitReady := func() {
		e2e.Until(t, time.Minute, "the rental is recorded as ready", func() bool {
			out, err := exec.CommandContext(t.Context(), e2e.Binary(t), "rent", "ls", "--json", "--state-dir", a.StateDir).Output()
			return err == nil && bytes.Contains(out, []byte(`"words":"Ready"`))
		})
	}
	turnOnRenting(t, board)
	first := rentOnDashboard(t, board, account)
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(1, 8, 600, 600)}, nil)
	a.Client("user002").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(2, 8, 600, 600)}, nil)
	awaitMachineState(board, first, "rendering")
	awaitReady()

	account.KillAgents()
	awaitMachineState(board, first, "not-responding")
	waitForBanner(t, board, "Stopped: GPUs not responding")
	e2e.Until(t, time.Minute, "the instructor is notified", notified.Load)
	for _, command := range [][]string{{"status"}, {"node", "ls"}, {"rent", "ls"}} {
		prints("(?m)^"+first+" .* not responding .*rented in FIN-02", command...)
	}
	look(t, board, "machines-silent")

	// At the maximum, the bar's button asks first, and declining changes nothing.
	press(board, "Replace")
	board.WaitText("permanently erases its disk")
	look(t, board, "machines-replace")
	press(board, "Keep waiting")
	waitForNoDialog(t, board)
	if live := account.Live(); len(live) != 1 || live[0].Hostname != first {
		t.Fatalf("got %+v, want only the silent machine", live)
	}
	press(board, "Replace GPU 1")
	wait(board, "dialog[open] [data-yes]")
	confirm(t, board)
	awaitMachineState(board, first, "deleted")
	wait(board, "[data-machine][data-state=rendering]")
	waitForBanner(t, board, "Running")

	// With room, it orders first and keeps the silent machine.
	second := account.Live()[0].Hostname
	awaitReady()
	account.SetStalling(true)
	account.KillAgents()
	awaitMachineState(board, second, "not-responding")
	prints("2 machines", "rent", "on", "--max=2")
	press(board, "Replace GPU 2")
	waitForBanner(t, board, "Stopped: replacing a GPU")
	board.WaitText("Replaces " + rowName(board, second))
	awaitMachineState(board, second, "not-responding")
	prints("gpu +ordered .*replaces "+second, "node", "ls")
	showAttention(board)
	if text := board.Text("document.body.innerText"); strings.Contains(text, "comfyume-gpu") || !strings.Contains(text, "GPU 3") {
		t.Errorf("want the new order as GPU 3, and no host name, in:\n%s", text)
	}
	closePanel(board)
	look(t, board, "machines-replacing")
	board.Screen(390, 2600, true)
	look(t, board, "machines-replacing-phone")

	chooseFrom(board, "Actions for "+rowName(board, second), "Release")
	board.WaitText("any result that hasn't reached the server")
	confirm(t, board)
	awaitMachineState(board, second, "deleted")
	waitForBanner(t, board, "Stopped: replacing a GPU")
}

func TestRevokedVerdaCredentialsReopenTheChecklist(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	const oldSecret = "a-secret-that-will-be-revoked"
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	account.AddSharedVolume("models", "FIN-02", 200)
	api, err := url.Parse(account.URL)
	if err != nil {
		t.Fatal(err)
	}
	var revoked atomic.Bool
	// The mock knows one secret, so this proxy stands in for a second until that is revoked.
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(api)
		if body, err := io.ReadAll(r.In.Body); err == nil && len(body) > 0 {
			if !revoked.Load() {
				body = bytes.ReplaceAll(body, []byte(oldSecret), []byte(verdamock.ClientSecret))
			}
			r.Out.Body, r.Out.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		}
	}})
	t.Cleanup(proxy.Close)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", Env: []string{"COMFYUME_VERDA_URL=" + proxy.URL}})
	board := instructor(t, a)
	board.Screen(1440, 1500, false)
	enter := func(button, secret string) {
		press(board, button)
		setField(board, "Client ID", verdamock.ClientID)
		setField(board, "Client secret", secret)
		confirm(t, board)
	}
	showPage(board, "plan")
	enter("Connect Verda", oldSecret)
	turnOnRenting(t, board)
	awaitMachineState(board, rentOnDashboard(t, board, account), "idle")
	awaitTick(t, board, "gpu")

	revoked.Store(true)
	account.RevokeTokens()
	awaitCardStatus(board, "verda", "Rejected")
	board.WaitText("Verda rejected the client ID or secret")
	awaitReason(t, board, "gpu", "credentials")
	look(t, board, "verda-rejected")

	openFold(board, "Make your first video") // look opens every stage in turn.
	enter("Replace credentials", verdamock.ClientSecret)
	awaitCardStatus(board, "verda", "Connected")
	awaitTick(t, board, "gpu")
}

func TestTheCardsOfARentalShareItsNumber(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	second, err := sketch.New(sketch.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- second.Run(t.Context()) }()
	t.Cleanup(func() { t.Logf("the second ComfyUI stopped: %v", <-ended) })
	account := rented.NewAccount(t, "--comfyui-url=sketch,"+second.URL())
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway,gpu", Hall: e2e.Hall(t), Name: "mello", Env: account.Env, Args: []string{"--comfyui-url=sketch"}})
	account.AddSharedVolume("models", "FIN-02", 200)
	board := instructor(t, a)
	board.Screen(1440, 900, false)
	turnOnRenting(t, board)
	awaitMachineState(board, "mello", "idle")
	awaitMachineState(board, rentOnDashboard(t, board, account), "idle")
	chooseFrom(board, "Actions for GPU 2 card 2", "Pause new jobs")
	board.When(`/mello\s+GPU 1[^]*GPU 2 card 1\s+Idle[\s–]+GPU 2 card 2\s+Paused/.test(document.querySelector(".machines").innerText)`)
	look(t, board, "machines-cards")
}
