//go:build browser

package browser_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// A workshop whose first GPU machine has not come yet: the page opens the default
// workflow with its widgets, saves, queues, and says on the node what it waits for.
func TestPageWithoutAnyGPU(t *testing.T) {
	t.Parallel()
	a := start(t, usual, "--roles=queue,gateway", "--default-template=first_picture")
	p := visit(t, a, "user001", "prefix", usual, nil)
	e2e.Until(t, 2*time.Minute, "the default workflow is in front", func() bool { return len(p.Nodes()) == 5 })
	p.CloseDialogs()
	widgets := p.Text(`JSON.stringify(((window.app.rootGraph || window.app.graph).nodes || []).map(n => [n.type, !!n.has_errors, (n.widgets || []).map(w => w.name)]))`)
	for _, want := range []string{`["EmptyImage",false,["width","height","batch_size","color"`, `["SaveImage",false,["filename_prefix"`} {
		if !strings.Contains(widgets, want) {
			t.Errorf("the page's nodes are %s without %s", widgets, want)
		}
	}
	p.QueueByButton()
	p.WaitText("will start when a GPU comes online")
	keep(p, "no-gpu")
	var q struct {
		Pending [][]any `json:"queue_pending"`
	}
	a.Client("user001").JSON(t, "GET", "/queue", nil, &q)
	if len(q.Pending) != 1 {
		t.Errorf("%d jobs wait", len(q.Pending))
	}
	p.LoadGraph(slowGraph(6, 24, 7, "fixed"))
	p.WaitQuiet()
	p.SaveWorkflow("before the GPU")
	if code, _, raw, err := a.Client("user001").Do("GET", "/userdata/workflows%2Fbefore%20the%20GPU.json", nil); err != nil || code != 200 || !strings.Contains(string(raw), `[96,64,1,3368652]`) {
		t.Errorf("the saved workflow: %d, %v: %.200s", code, err, raw)
	}
	judge(t, p, usual)

	// A second device begins where one was, not with the frontend's own first workflow,
	// which is red here.
	other := visit(t, a, "user001", "prefix", usual, nil)
	e2e.Until(t, 2*time.Minute, "what was saved last is in front", func() bool {
		return slices.ContainsFunc(other.Nodes(), func(n browser.Node) bool { return n.Type == "SketchSlow" })
	})
	if red, text := other.RedNodes(), other.DialogText(); len(red) > 0 || text != "" {
		t.Errorf("the second device shows red nodes %q, and says %q", red, text)
	}
	keep(other, "second-device") // behind it the frontend has drawn its own first one, and asked elsewhere for nodes that nobody here has: that is refused
}

func TestFilmSaysWhatStillWorksWithoutAGPU(t *testing.T) {
	t.Parallel()
	a := start(t, usual, "--roles=queue,gateway")
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0x336699, 128, 24, 24, "take")}, nil)
	deskPage(t, a, "film").WaitText("You can still edit, save and queue jobs.")
}
