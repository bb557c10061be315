//go:build real

package browser_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	starterTemplate = "sdxlturbo_example"
	// installTimeout is reached only by an installation that hangs.
	installTimeout = 30 * time.Minute
	nobody         = 65534
)

// checkout is an ordinary user's folder with the Makefile and a built agent.
type checkout struct {
	dir     string
	env     []string
	runArgs string
}

// makeRun is one `make run` in a terminal.
type makeRun struct {
	keyboard   io.Writer
	transcript string // path
	exited     chan struct{}
}

// TestRealMakeRun goes from `make run COMFYUI=latest` to a finished take as an ordinary user, with an
// interrupted installation. It then starts again offline, and once more without the option.
func TestRealMakeRun(t *testing.T) {
	c := newCheckout(t)
	run := c.start(t, "COMFYUI=latest")
	run.await(t, "Setup: installing Python libraries")
	run.interrupt(t)

	began := time.Now()
	run = c.start(t, "COMFYUI=latest")
	board, film := run.signIn(t)
	awaitReason(t, board, "gpu", "ComfyUI is being installed")
	keep(board, "run-1-installing")
	keep(film, "run-2-film-while-installing")
	run.await(t, "SDXL Turbo, a 6.9 GB download")
	installed := time.Since(began)
	awaitTick(t, board, "gpu")
	keep(board, "run-3-ready")
	keep(film, "run-4-film-without-template")
	if offered := offeredTemplates(film); strings.Contains(offered, "sketch_") {
		t.Errorf("a real ComfyUI is offered sketch's templates: %s", offered)
	}

	press(board, "Try a small template")
	// The size is the catalogue's if the hub doesn't answer in time.
	board.When(`/MB on each GPU machine|The catalogue lists 6.9 GB/.test(document.querySelector(".template-preview")?.textContent)`)
	keep(board, "run-5-offer")
	press(board, "Add template")
	board.WaitText("Added SDXL Turbo")
	board.When(`location.hash === "#templates" && document.querySelector("main").innerText.includes("sd_xl_turbo")`)
	keep(board, "run-6-downloading")
	queueStarter(t, film, 1)
	keep(film, "run-7-take")
	run.interrupt(t)

	c.goOffline(t)
	began = time.Now()
	run = c.start(t, "COMFYUI=latest")
	run.await(t, "Open the Participant link to make a take")
	restarted := time.Since(began)
	if text := run.text(t); regexp.MustCompile(`(?i)installing|downloading`).MatchString(text) {
		t.Errorf("the second start installed something:\n%s", text)
	}
	_, film = run.signIn(t)
	queueStarter(t, film, 2)
	run.interrupt(t)

	run = c.start(t)
	board, film = run.signIn(t)
	awaitTick(t, board, "gpu")
	if offered := offeredTemplates(film); !strings.Contains(offered, "sketch_") || strings.Contains(offered, starterTemplate) {
		t.Errorf("sketch is offered these templates: %s", offered)
	}
	if strings.Contains(board.Text("document.body.innerText"), "Try a small template") {
		t.Error("sketch is offered a template that it can't run")
	}
	run.interrupt(t)
	fmt.Printf("make_run install=%s restart=%s disk=%s\n", installed.Round(time.Second), restarted.Round(time.Second),
		strings.Fields(runTool(t, "du", "-sh", filepath.Join(c.dir, ".cache/real-comfyui/software")))[0])
}

// newCheckout installs from a clone of the test's ComfyUI, and serves a tiny checkpoint at the starter's link.
func newCheckout(t *testing.T) *checkout {
	comfyUI := e2e.RequireComfyUI(t)
	c := &checkout{dir: t.TempDir()}
	bin, source, models := filepath.Join(c.dir, "bin"), filepath.Join(c.dir, "source"), t.TempDir()
	runTool(t, "mkdir", bin)
	runTool(t, "cp", "../../../Makefile", c.dir)
	runTool(t, "cp", e2e.Binary(t), filepath.Join(bin, "comfyume-agent"))
	runTool(t, "cp", "-RL", os.Getenv("COMFYUME_WHEEL_DIR"), filepath.Join(bin, "wheels"))
	runTool(t, "git", "clone", "--quiet", "--bare", "--no-hardlinks", comfyUI, source)

	runTool(t, filepath.Join(comfyUI, ".venv/bin/python"), "../e2e/testdata/packs/write_checkpoint.py", models)
	hub := hubtest.New(t)
	hub.Repositories = map[string]hubtest.Repository{"stabilityai/sdxl-turbo": {Licence: "sai-nc-community", Revisions: map[string]map[string][]byte{
		"main": {"sd_xl_turbo_1.0_fp16.safetensors": []byte(fileText(t, filepath.Join(models, "checkpoints/tiny.safetensors")))},
	}}}
	c.runArgs = fmt.Sprintf("--gateway-listen=%s --site-listen=%s --huggingface-url=%s --comfyui-source=file://%s --comfyui-port=%s --comfyui-args=--cpu",
		e2e.FreeAddr(t), e2e.FreeAddr(t), hub.URL, source, e2e.FreePort(t))

	c.env = []string{"HOME=" + c.dir, "SHELL=/bin/sh", "NO_COLOR=1", "OMP_NUM_THREADS=1", "UV_PYTHON_DOWNLOADS=never", "UV_COMPILE_BYTECODE=0"}
	for _, name := range []string{"PATH", "SSL_CERT_FILE", "SSL_CERT_DIR", "UV"} {
		if value := os.Getenv(name); value != "" {
			c.env = append(c.env, name+"="+value)
		}
	}
	if shared := os.Getenv("UV_CACHE_DIR"); shared != "" { // The user can't write to the original.
		cache := filepath.Join(c.dir, ".cache/real-comfyui/software/cache")
		runTool(t, "mkdir", "-p", shared, cache)
		runTool(t, "cp", "-a", shared+"/.", cache)
	}
	if os.Geteuid() == 0 {
		runTool(t, "chmod", "755", filepath.Dir(c.dir))
		runTool(t, "chown", "-hR", fmt.Sprintf("%d:%[1]d", nobody), c.dir)
	}
	return c
}

// goOffline removes ComfyUI's repository, and makes every HTTPS request fail.
func (c *checkout) goOffline(t *testing.T) {
	if err := os.RemoveAll(filepath.Join(c.dir, "source")); err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(proxy.Close)
	c.env = append(c.env, "HTTPS_PROXY="+proxy.URL)
}

// start runs make in a terminal that script(1) provides. GO=true skips the build.
func (c *checkout) start(t *testing.T, variables ...string) *makeRun {
	run := &makeRun{transcript: filepath.Join(t.TempDir(), "terminal"), exited: make(chan struct{})}
	screen, err := os.Create(run.transcript)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("script", "-qfc", fmt.Sprintf("exec make run GO=true RUN_ARGS='%s' %s", c.runArgs, strings.Join(variables, " ")), os.DevNull)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = c.dir, c.env, screen, screen
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	if run.keyboard, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(run.exited)
		_ = cmd.Wait() // make reports Ctrl+C as a failure.
	}()
	t.Cleanup(func() {
		if run.isRunning() {
			run.interrupt(t)
		}
		t.Logf("the terminal showed:\n%s", run.text(t))
		if err := screen.Close(); err != nil {
			t.Error(err)
		}
	})
	return run
}

func (r *makeRun) text(t *testing.T) string { return fileText(t, r.transcript) }

func (r *makeRun) isRunning() bool {
	select {
	case <-r.exited:
		return false
	default:
		return true
	}
}

func (r *makeRun) await(t *testing.T, want string) {
	t.Helper()
	e2e.Until(t, installTimeout, "the terminal shows "+want, func() bool {
		text := r.text(t)
		if !r.isRunning() || strings.Contains(text, "Setup failed") {
			t.Fatalf("make run failed before it showed %q", want)
		}
		return strings.Contains(text, want)
	})
}

// interrupt presses Ctrl+C, and waits for make to exit.
func (r *makeRun) interrupt(t *testing.T) {
	t.Helper()
	if _, err := io.WriteString(r.keyboard, "\x03"); err != nil {
		t.Fatal(err)
	}
	e2e.Until(t, classTimeout, "make has exited", func() bool { return !r.isRunning() })
}

// signIn opens the instructor's and the participant's links.
func (r *makeRun) signIn(t *testing.T) (board, film *browser.Page) {
	r.await(t, "Check the status")
	open := func(who string) *browser.Page {
		link := regexp.MustCompile(who + ` +(http\S+link=\S+)`).FindStringSubmatch(r.text(t))
		if link == nil {
			t.Fatalf("the terminal shows no %s link", who)
		}
		p := browser.Open(t, browser.Options{URL: link[1], FrontendLabel: who})
		p.Screen(1440, 900, false)
		return p
	}
	board, film = open("Instructor"), open("Participant")
	board.Submit()
	film.Click("^Open my film$")
	wait(film, "main.film")
	return board, film
}

func offeredTemplates(film *browser.Page) string {
	return film.Text(`fetch("new/templates").then((r) => r.json()).then((list) => list.templates.map((t) => t.file).join())`)
}

// queueStarter queues the starter template, and waits for the film's nth take.
func queueStarter(t *testing.T, film *browser.Page, nth int) {
	t.Helper()
	waitFor(t, film, "the prompt bar offers the starter", `document.querySelector(".prompt-bar .template")?.textContent.includes("SDXL")`)
	waitForBar(film)
	film.ClickOn(".prompt-bar [name=prompt]", 1)
	film.Type("A red boat")
	queueFromBar(film)
	waitFor(t, film, fmt.Sprint("take ", nth, " is shown"), fmt.Sprintf(`[...document.querySelectorAll("[data-take] .picture img")].filter((img) => img.naturalWidth).length === %d`, nth))
}
