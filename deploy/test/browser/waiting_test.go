//go:build browser

package browser_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// lineOfJob is what ComfyUI's page says of the first that waits.
var lineOfJob = regexp.MustCompile(`Unsaved workflow: position 1, starts at about (\d\d:\d\d)\. 1 more waiting\.`)

// TestWhoWaitsReadsUntilWhen: while somebody else has the GPU, each frontend gives the next job's position and
// start time, in full. Before there is one, it asks for nothing.
func TestWhoWaitsReadsUntilWhen(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			a := start(t, version)
			mine, other := a.Client("user001"), a.Client("user002")
			p := visit(t, a, "user001", "prefix", version, nil)
			p.CloseDialogs()
			for _, way := range []string{"My film", "Help", "Sign out", "Raise hand"} {
				p.WaitText(way)
			}
			p.LoadGraph(slowGraph(0.1, 1, 3, "randomize"))
			p.WaitSettled()
			asks := func(r browser.Request) bool { return strings.HasSuffix(r.Path, "/workshop/queue") }
			if slices.ContainsFunc(p.Requests(), asks) {
				t.Error("a page without jobs asks for them")
			}

			other.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0xffffff, 16, 600, 1000)}, nil)
			e2e.Until(t, time.Minute, "the GPU works", func() bool { return listed(t, other)[0].State == "running" })
			p.SetBatchCount(2)
			p.QueueByButton()
			p.WaitText("1 more waiting.")
			e2e.Until(t, time.Minute, "the page says the time that is expected", func() bool {
				said := lineOfJob.FindStringSubmatch(p.Read(`document.body.innerText`))
				begins := time.Now().Add(time.Duration(listed(t, mine)[0].Wait) * time.Second)
				return said != nil && (said[1] == begins.Format("15:04") || said[1] == begins.Add(-15*time.Second).Format("15:04"))
			})
			keep(p, "waiting-1-"+version)
			p.When(`((text) => text.scrollHeight <= text.clientHeight)(document.querySelector("#inbox .inbox-text"))`)

			other.JSON(t, "POST", "/interrupt", map[string]any{}, nil)
			e2e.Until(t, time.Minute, "nothing waits", func() bool { return !strings.Contains(p.Read(`document.body.innerText`), "Unsaved workflow: position") })
			judge(t, p, version)
			keep(p, "waiting-2-"+version)
		})
	}
}

// openJob is a job as its owner's page reads of it.
type openJob struct {
	ID    string `json:"prompt_id"`
	State string
	Wait  int64 `json:"wait_s"`
}

// listed are somebody's open jobs: there must be one.
func listed(t *testing.T, c *e2e.Client) []openJob {
	t.Helper()
	var list struct{ Jobs []openJob }
	c.JSON(t, "GET", "/workshop/queue", nil, &list)
	if len(list.Jobs) == 0 {
		t.Fatal("no job is open")
	}
	return list.Jobs
}

// What a program queued has no drawing, and opens all the same. And if one of our scripts does not load, ComfyUI is as ever.
func TestComfyUIWithAndWithoutOurScripts(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			a := start(t, version)
			mine := a.Client("user001")
			mine.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0x305070, 16, 0, 2)}, nil)
			allEnded(t, mine)
			var made struct{ Takes []struct{ ID string } }
			mine.JSON(t, "GET", "/workshop/takes", nil, &made)
			p := deskPage(t, a, "help")
			p.Goto(a.URL + "/user001/?take=" + made.Takes[0].ID)
			p.WaitAppReady()
			p.WaitText("Unsaved Workflow take")
			e2e.Until(t, time.Minute, "the take's nodes are there", func() bool {
				return p.Read(`String(app.graph.nodes.some((n) => n.type === "SketchSlow"))`) == "true"
			})

			p.Block("*://*:*/*/extensions/workshop*/waiting.js")
			p.Reload()
			p.WaitAppReady()
			p.CloseDialogs()
			p.LoadGraph(slowGraph(0.1, 1, 3, "randomize"))
			p.WaitSettled()
			p.QueueByButton()
			p.WaitFrame("execution_success", 1)
			keep(p, "without-"+version)
			if said := p.Text(`document.body.innerText`); strings.Contains(said, "My film") || strings.Contains(said, "extensions/workshop") {
				t.Errorf("the page says %s", said)
			}
		})
	}
}
