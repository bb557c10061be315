//go:build browser

package browser_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

type listedTake struct{ ID, Item, Job string }

func listTakes(t *testing.T, c *e2e.Client) []listedTake {
	t.Helper()
	var list struct{ Takes []listedTake }
	c.JSON(t, "GET", "/workshop/takes", nil, &list)
	return list.Takes
}

// Compare lists the main facts, then changed, rewired and added nodes. A node that only has another
// id is no difference.
func TestCompareShowsEveryInputThatDiffers(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	first, second := e2e.Slow(0x102030, 64, 0, 1), e2e.Slow(0x405060, 64, 0, 2)
	second["renumbered"] = second["1"]
	delete(second, "1")
	second["2"].Inputs["image"] = e2e.Link("renumbered", 0)
	second["5"] = e2e.Node{Class: "ImageInvert", Inputs: map[string]any{"image": e2e.Link("2", 0)}}
	second["9"].Inputs["images"] = e2e.Link("5", 0)
	second["9"].Inputs["video-preview"] = "" // A widget that the frontend adds after the first run.
	for _, graph := range []e2e.Graph{first, second} {
		ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph}, nil)
		allEnded(t, ann)
	}
	takes := listTakes(t, ann)
	p := deskPage(t, a, "uploads") // signing in would drop the fragment
	p.WaitText("Drop footage")
	p.Goto(a.URL + "/user001/workshop/takes#" + takes[1].ID + "+" + takes[0].ID) // the old address keeps its fragment
	p.WaitText("only in B")
	const want = `Steps / A 1 / B 2
EmptyImage: Color / A 1056816 / B 4214880
SaveImage: Images / A From SketchSlow / B From ImageInvert
ImageInvert (only in B) / A none / B Image: From SketchSlow`
	const rows = `[...document.querySelectorAll(".player aside section")].map((s) => [...s.children].map((e) => e.textContent).join(" / ")).join("\n")`
	e2e.Until(t, time.Minute, "both images have loaded", func() bool { return !strings.Contains(p.Read(rows), "Size") })
	if got := p.Text(rows); got != want {
		t.Errorf("Compare shows\n%s\nwant\n%s", got, want)
	}
	look(t, p, "takes-compare-nodes")

	// One video's header has loaded and the other's has not.
	const halfLoaded = `import(%q).then(({ differences, facts }) => {
		const take = { length_ms: 1042 }, details = { facts: { fps: "24" } };
		return JSON.stringify(differences(facts(take, details, { seconds: 1.042, fps: 24 }), facts(take, details)));
	})`
	module := p.Text(`performance.getEntriesByType("resource").find((r) => r.name.endsWith("/differ.js")).name`)
	got := p.Text(fmt.Sprintf(halfLoaded, module))
	if want := `{"differ":[],"same":["length","frame rate"]}`; got != want {
		t.Errorf("two equal videos compare as %s, want %s", got, want)
	}

	const resized = `import(%q).then(({ differences }) => {
		const graph = (...values) => [{ id: "1", class: "Resize", title: "Resize", inputs: ["width", "height", "border_width"].map((name, i) => ({ name, value: values[i] })) }];
		return differences([["Size", "128 × 64"]], [["Size", "256 × 144"]], graph("128", "64", "1"), graph("256", "144", "2")).differ.map(([name]) => name).join();
	})`
	if got := p.Text(fmt.Sprintf(resized, module)); got != "Size,Resize: Border width" {
		t.Errorf("two sizes differ in %s", got)
	}
}

// An overnight job renders the whole batch of every save node again.
func TestOvernightRenderPairsWithItsDraftInABatch(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	graph := e2e.Slow(0x305070, 64, 0, 1)
	graph["1"].Inputs["batch_size"] = 4
	graph["8"] = e2e.Node{Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link("1", 0), "filename_prefix": "plain"}}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph}, nil)
	allEnded(t, ann)
	drafts, renders := map[string]string{}, map[string]string{}
	for _, take := range listTakes(t, ann) {
		drafts[take.Item] = take.ID
	}
	starred := []string{"9/images/1", "8/images/2"}
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{drafts[starred[0]], drafts[starred[1]]}, "mark": "star"}, nil)
	changes := []map[string]any{{"node": "1", "widget": "width", "value": "96"}}
	ann.JSON(t, "POST", "/workshop/new", map[string]any{"take": drafts[starred[0]], "overnight": true, "values": changes}, nil)
	until := time.Now().Add(8 * time.Hour).Format("15:04")
	if out, err := exec.Command(e2e.Binary(t), "class", "dailies", "--until", until, "--state-dir", a.StateDir).CombinedOutput(); err != nil {
		t.Fatalf("schedule the night: %v: %s", err, out)
	}

	p := deskPage(t, a, "film")
	p.When(`document.querySelectorAll(".tile .again").length === 8`)
	for _, take := range listTakes(t, ann) {
		if take.ID != drafts[take.Item] {
			renders[take.Item] = take.ID
		}
	}
	for _, item := range starred {
		if got := comparedWithDraft(p, renders[item]); got != drafts[item] {
			t.Errorf("the render of %s is compared with %s, want %s", item, got, drafts[item])
		}
		closePlayer(p)
	}
	look(t, p, "dailies-batch")
}
