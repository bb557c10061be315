//go:build real

package browser_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

const mountError = "mount.nfs: access denied by server"

// crashSwitch goes before main.py. It ends ComfyUI if a folder has a file named after its port. The
// delay makes every restart look like a healthy one at first.
const crashSwitch = `import os, sys, threading, time
def crash_on_request(path: str) -> None:
    time.sleep(4)
    while not os.path.exists(path):
        time.sleep(0.2)
    print("RuntimeError: planted crash", flush=True)
    os._exit(1)
if "--port" in sys.argv:
    switch = os.path.join(%q, "crash-" + sys.argv[sys.argv.index("--port") + 1])
    threading.Thread(target=crash_on_request, args=[switch], daemon=True).start()
`

// pageSample is what the Machines page shows at one moment, with Needs attention open.
type pageSample struct {
	Title, Bar string
	Attention  []string
	Rows       map[string]struct {
		Name, State, Text string
		Replace           bool
	}
}

// samplePage pauses first, to leave the processors to ComfyUI.
const samplePage = `new Promise((resolve) => setTimeout(resolve, 300)).then(() => JSON.stringify({
	title: document.querySelector("#bar h1").textContent,
	bar: document.querySelector("#bar p").textContent,
	attention: [...document.querySelectorAll("#panel .problems li")].map((item) => item.innerText),
	rows: Object.fromEntries([...document.querySelectorAll("[data-machine^=comfyume-gpu]")].map((row) => [row.dataset.machine, {
		name: row.querySelector(".name").textContent, state: row.dataset.state, text: row.innerText, replace: Boolean(row.querySelector("button[aria-label^=Replace]")),
	}])),
}))`

func (p pageSample) is(machine string, states ...string) bool {
	return slices.Contains(states, p.Rows[machine].State)
}

// faultyClass rents three machines: one can't mount the volume, one crashes later, and one works.
type faultyClass struct {
	*pageSetup
	class  troubledClass
	canvas *browser.Page
	port   string // of ComfyUI on the next machine

	mu            sync.Mutex
	notifications []string
}

// TestRealRentalFaults gets a video after each fault without the instructor's help, and compares
// the dashboard with the Verda account throughout. It waits for the real deadlines.
func TestRealRentalFaults(t *testing.T) {
	c := &faultyClass{pageSetup: &pageSetup{classFixture: newClassFixture(t)}}
	c.writeSource(t, "main.py", fmt.Sprintf(crashSwitch, c.comfyUI)+fileText(t, filepath.Join(c.comfyUI, "main.py")))
	webhook := httptest.NewServer(http.HandlerFunc(c.recordNotification))
	t.Cleanup(webhook.Close)
	account := rented.NewAccount(t, c.machineFlags(t)...)
	c.courseSetup = newCourseSetup(t, account, append(account.Env, "COMFYUME_NOTIFY="+webhook.URL, "COMFYUME_NOTIFY_AFTER=10s",
		"COMFYUME_HUGGINGFACE_URL="+c.startHub(t), "COMFYUME_CIVITAI_URL="+hubtest.New(t).URL)...)
	c.class.courseSetup = c.courseSetup
	c.play(t, c.board, []storyStep{{"zone", c.setZone}, {"people", c.addPeople}, {"templates", c.addTemplates}, {"token", c.addToken}}...)

	c.canvas = browser.Open(t, browser.Options{URL: c.api.Base + "/workshop/film", User: c.api.User, Password: c.api.Pass, FrontendLabel: "participant", Browser: c.browser})
	c.canvas.Screen(1440, 900, false)
	c.rentBeforeClass(t)
	c.failMount(t)
	c.crashComfyUI(t)
	c.releaseAll(t)
	if extra := c.machine(4); extra != "" {
		t.Errorf("%s was rented needlessly", extra)
	}
}

func (c *faultyClass) writeSource(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(c.comfyUI, name), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// machineFlags gives a machine its own port and an empty model folder.
func (c *faultyClass) machineFlags(t *testing.T) []string {
	c.port = e2e.FreePort(t)
	return []string{"--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", c.port, "--models-dir", c.folder(t, "models-"+c.port)}
}

func (c *faultyClass) recordNotification(_ http.ResponseWriter, r *http.Request) {
	if body, err := io.ReadAll(r.Body); err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.notifications = append(c.notifications, string(body))
	}
}

func (c *faultyClass) takeNotifications() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all, c.notifications = c.notifications, nil
	return all
}

// machine returns the name of the class's nth machine, or "" if there is none yet.
func (c *faultyClass) machine(n int) string {
	if all := c.account.Instances(); len(all) > n {
		return all[n].Hostname
	}
	return ""
}

func (c *faultyClass) queueVideo(n int) {
	c.canvas.Goto(c.api.Base + "/")
	c.canvas.WaitAppReady()
	c.canvas.CloseDialogs()
	c.canvas.WaitQuiet()
	c.canvas.Text(fmt.Sprintf(editScript, fmt.Sprintf("Ferry %d crosses the harbour", n), fmt.Sprint(n)))
	c.canvas.QueueByButton()
	c.board.WaitText("1 job waiting")
	c.canvas.Goto(c.api.Base + "/workshop/film") // The canvas keeps a processor busy.
}

func (c *faultyClass) turnOnRenting(t *testing.T) {
	c.class.order(t, status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{
		MaxMachines: 2, Types: []string{rentedType}, Volume: "models", MaxPrice: jobs.Price{Hour: 2_500_000, Currency: "EUR"},
	}})
}

func (c *faultyClass) releaseAll(t *testing.T) {
	c.class.order(t, status.Order{Verb: "renting/off"})
	e2e.Until(t, classTimeout, "everything has been deleted", func() bool { return len(c.account.Leftovers()) == 0 })
	c.account.RequireClean(t)
}

// rentBeforeClass gives the workshop ComfyUI's node definitions, as a rehearsal would.
func (c *faultyClass) rentBeforeClass(t *testing.T) {
	c.turnOnRenting(t)
	showPage(c.board, "machines")
	awaitMachineState(c.board, rentOnDashboard(t, c.board, c.account), "idle")
	c.releaseAll(t)
}

func (c *faultyClass) failMount(t *testing.T) {
	c.account.FailMounts(mountError)
	c.account.SetComfyUI(c.machineFlags(t)...)
	c.turnOnRenting(t)
	start := time.Now().Add(time.Minute)
	c.class.order(t, status.Order{Verb: "timetable/day", At: start.UnixMilli(), Until: start.Add(3 * time.Hour).UnixMilli(), N: 1})
	showAttention(c.board)
	wait(c.board, "[data-machine^=comfyume-gpu]:is([data-state=setting-up], [data-state=not-working])")
	c.queueVideo(1)
	c.watch(t, 1, func(p pageSample) bool { return p.is(c.machine(2), "idle") && len(c.takes(t)) == 1 })
	c.awaitVideo(t, 1)
	c.board.When(fmt.Sprintf(`document.querySelector("[data-machine=%s] pre")?.textContent.includes(%q)`, c.machine(1), mountError))
	c.board.WaitText("The shared volume couldn't be mounted")
	c.board.WaitText("It has no shared volume")
	if live := c.account.Live(); len(live) != 1 || live[0].Type != rentedType || len(live[0].Volumes) != 1 {
		t.Fatalf("got %+v, want one machine of the chosen type without the shared volume", live)
	}
}

func (c *faultyClass) crashComfyUI(t *testing.T) {
	c.writeSource(t, "crash-"+c.port, "")
	c.account.SetComfyUI(c.machineFlags(t)...)
	c.board.When(`!document.querySelector("[data-machine][data-state=idle]")`)
	c.queueVideo(2)
	offered := false
	c.watch(t, 2, func(p pageSample) bool {
		offered = offered || p.Rows[c.machine(2)].Replace
		return p.is(c.machine(3), "idle", "rendering") && len(c.takes(t)) == 2
	})
	if !offered {
		t.Error("the crashing machine never had a Replace button")
	}
	c.awaitVideo(t, 2)
	c.board.WaitText("Replaces " + rowName(c.board, c.machine(2)))
}

func (c *faultyClass) awaitVideo(t *testing.T, n int) {
	t.Helper()
	c.class.awaitTake(t, c.board, n)
	clickTile(c.canvas, fmt.Sprint("Take ", n))
	waitFor(t, c.canvas, "the video has loaded", `document.querySelector(".player video")?.readyState >= 2`)
	c.screenshot(c.canvas, fmt.Sprintf("faults-%d-video", n))
	c.screenshot(c.board, fmt.Sprintf("faults-%d-recovered", n))
}

// watch checks the page and the notifications while the nth machine is faulty, until done returns true
// and the end of the outage has been notified.
func (c *faultyClass) watch(t *testing.T, n int, done func(pageSample) bool) {
	t.Helper()
	faulty, began, reported := c.machine(n), time.Now(), map[string]bool{}
	var last string
	var samples int
	var notified, failed, resolved bool
	e2e.Until(t, 3*classTimeout, "another machine has taken over from "+faulty, func() bool {
		var p pageSample
		if err := json.Unmarshal([]byte(c.board.Read(samplePage)), &p); err != nil {
			t.Fatal(err)
		}
		samples++
		next, messages := c.machine(n+1), c.takeNotifications()
		if now := fmt.Sprint(p.Title, p.Bar, len(p.Attention), p.Rows[faulty].State, p.Rows[faulty].Replace, p.Rows[next].State); now != last {
			last = now
			t.Logf("after %.0f s: %s", time.Since(began).Seconds(), strings.Join(strings.Fields(fmt.Sprintf("%+v", p)), " "))
			c.screenshot(c.board, fmt.Sprintf("faults-%d-%04d", n, samples))
		}
		for _, message := range messages {
			t.Log("notification:", message)
			resolved = resolved || strings.Contains(message, "Resolved: No GPU")
			notified = notified || strings.Contains(message, cmp.Or(p.Rows[faulty].Name, faulty)) && !strings.Contains(message, `"over":true`)
		}
		failed = failed || p.is(faulty, "not-working")
		for claim, made := range falseClaims(p, messages, faulty, next, failed) {
			if made && !reported[claim] {
				reported[claim] = true
				t.Errorf("%s: %+v %s", claim, p, messages)
			}
		}
		return done(p) && resolved
	})
	if !notified {
		t.Errorf("no notification named %s", faulty)
	}
	fmt.Printf("rental-faults machine=%d seconds=%.0f samples=%d\n", n, time.Since(began).Seconds(), samples)
}

// falseClaims says which untrue things the page or the messages say. next is the faulty machine's
// replacement, if Verda has the order. Until failed is set, a restart might still have helped.
func falseClaims(p pageSample, messages []string, faulty, next string, failed bool) map[string]bool {
	attention := strings.Join(p.Attention, "\n")
	text := p.Bar + attention + strings.Join(messages, "\n")
	_, listed := p.Rows[next]
	ordered := next != ""
	for _, row := range p.Rows {
		ordered = ordered || row.State == "ordered" // The row is written just before the order is sent.
	}
	return map[string]bool{
		"the faulty machine is shown as working":         p.is(faulty, "idle", "rendering"),
		"a failed machine is shown as starting":          failed && p.is(faulty, "starting", "setting-up"),
		"the bar and the replacement's row disagree":     (p.Title == "Running") != p.is(next, "idle", "rendering"),
		"the bar promises a GPU that wasn't ordered":     p.is(faulty, "not-working") && !ordered && (p.Title == "GPU starting" || p.Title == "Standing by"),
		"a replacement is announced, but wasn't ordered": !ordered && strings.Contains(text, "replacement is starting"),
		"the faulty machine is named as the replacement": strings.Contains(text, "as soon as "+cmp.Or(p.Rows[faulty].Name, faulty)),
		"Needs attention leaves out the faulty machine":  p.is(faulty, "not-working") && !strings.Contains(attention, p.Rows[faulty].Name),
		"Replace is offered although it has been done":   listed && p.Rows[faulty].Replace,
		"the replacement is shown as faulty":             p.Rows[next].Replace || p.is(next, "not-working", "not-responding") || listed && strings.Contains(attention, p.Rows[next].Name+" can't"),
		"the outage is called resolved too early":        strings.Contains(text, "Resolved: No GPU") && !p.is(next, "idle", "rendering"),
		"the bar ignores the replacement":                listed && p.Title == "Standing by",
		"the crashes are said to be over":                p.is(faulty, "not-working") && strings.Contains(text, `"loops@`+faulty+`","over":true`),
		"the replacement was released":                   p.is(next, "finishing", "deleting", "deleted"),
	}
}
