//go:build browser

package browser_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// usual is the version where a test is not about versions: what agents serve unless told otherwise.
const usual = "1.62.3"

// frontends are the builds that the gateway must serve: the oldest that is supported, the previous default, and the default.
var frontends = []string{"1.37.11", "1.59.1", usual}

// versions are those that a test which asks something new of the frontend runs in: all, or with -short, as in the gate, the
// usual one. TestMatrix always has all.
func versions() []string {
	if testing.Short() {
		return []string{usual}
	}
	return frontends
}

// testSeeds returns the range in COMFYUME_TEST_SEEDS, or else the default one.
func testSeeds(t *testing.T, fallback string) (seeds []uint64) {
	t.Helper()
	var first, last uint64
	if _, err := fmt.Sscanf(cmp.Or(os.Getenv("COMFYUME_TEST_SEEDS"), fallback), "%d-%d", &first, &last); err != nil || first > last {
		t.Fatal("COMFYUME_TEST_SEEDS must be a range, such as 1-50")
	}
	for seed := first; seed <= last; seed++ {
		seeds = append(seeds, seed)
	}
	return seeds
}

// unpacked is one folder in which the agents of these tests unpack the other frontends: each takes
// seconds of a CPU. e2e.Start shares the usual one.
var unpacked struct {
	sync.Mutex
	dir string
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "frontends-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	unpacked.dir = dir
	code := m.Run()
	browser.Finish()
	e2e.Clean()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// start runs an agent that serves a version of the frontend.
func start(t *testing.T, version string, args ...string) *e2e.Agent {
	t.Helper()
	browser.Require(t)
	args = append([]string{"--frontend-version", version}, args...)
	if version == usual {
		return e2e.Start(t, e2e.Options{Args: args})
	}
	unpacked.Lock() // two must not unpack the same frontend at once
	defer unpacked.Unlock()
	state := t.TempDir()
	if err := os.Symlink(unpacked.dir, filepath.Join(state, "frontend")); err != nil {
		t.Fatal(err)
	}
	return e2e.Start(t, e2e.Options{StateDir: state, Args: args})
}

// visit opens the gateway as one user, at their prefix or at the root, and signs in there.
func visit(t *testing.T, a *e2e.Agent, user, mode, version string, b *browser.Browser) *browser.Page {
	t.Helper()
	address := a.URL + "/login?next=%2F"
	if mode == "prefix" {
		address = a.URL + "/" + user + "/"
	}
	p := browser.Open(t, browser.Options{
		URL: address, User: user, Password: a.Client(user).Pass, FrontendLabel: version + " " + mode, Browser: b, ReducedMotion: true,
	})
	p.WaitAppReady()
	return p
}

func baselineFile(version string) string {
	if version == "1.59.1" {
		version = "1.58.1" // It has no recording of its own, and may fail nothing that its predecessor doesn't.
	}
	return filepath.Join("testdata", "baseline", version+".json")
}

// judge compares what the visit complained about with the same frontend's visit to a real ComfyUI.
func judge(t *testing.T, p *browser.Page, version string) int {
	t.Helper()
	p.WaitSettled()
	b, err := browser.ReadBaseline(baselineFile(version))
	if err != nil {
		t.Fatal(err)
	}
	excess := b.Excess(p.Failures(), p.ConsoleErrors())
	for _, e := range excess {
		t.Error(e)
	}
	if len(excess) > 0 {
		p.Explain()
	}
	return len(excess)
}

// keep takes a screenshot when somebody wants to look at one.
func keep(p *browser.Page, name string) {
	if dir := os.Getenv("COMFYUME_SCREENSHOTS"); dir != "" {
		p.Screenshot(filepath.Join(dir, name+".png"))
	}
}
