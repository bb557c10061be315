//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// holdVideos keeps video elements from loading until the page calls releaseVideos, as a slow link would.
// It also stops the frontend's 8,192 ms load timeout, which a busy machine could reach.
const holdVideos = `{
	const src = Object.getOwnPropertyDescriptor(HTMLMediaElement.prototype, "src");
	const released = new Promise((resolve) => (window.releaseVideos = resolve));
	Object.defineProperty(HTMLVideoElement.prototype, "src", { ...src, set(url) { released.then(() => src.set.call(this, url)); } });
	const schedule = setTimeout;
	window.setTimeout = (run, delay, ...args) => (delay === 8192 ? 0 : schedule(run, delay, ...args));
	"";
}`

// posterColour is the strongest channel of the poster that is visible on the canvas: 0 for red, 2 for blue.
const posterColour = `((poster) => {
	if (!poster?.offsetHeight) return -1;
	const pen = new OffscreenCanvas(1, 1).getContext("2d");
	pen.drawImage(poster, 0, 0, 1, 1);
	return pen.getImageData(0, 0, 1, 1).data.findIndex((value) => value > 200);
})(document.querySelector(".workshop-poster"))`

// openOnCanvas opens an API graph and puts one of its nodes in view, as window.saveNode.
func openOnCanvas(t testing.TB, p *browser.Page, graph e2e.Graph, node string) {
	t.Helper()
	raw, err := json.Marshal(graph)
	if err != nil {
		t.Fatal(err)
	}
	p.Text(fmt.Sprintf(`Promise.resolve(app.loadApiJson(%s, "Poster")).then(() => "")`, raw))
	p.When(fmt.Sprintf(`app.graph.getNodeById(%q)?.type === "SaveVideo"`, node))
	p.WaitQuiet()
	p.Text(fmt.Sprintf(`window.saveNode = app.graph.getNodeById(%q), app.canvas.centerOnNode(saveNode), ""`, node))
}

// checkCanvasPosters renders two takes. The first poster is on a node without a player, and the second replaces the first take.
func checkCanvasPosters(t *testing.T, a *e2e.Agent, p *browser.Page, label string) {
	t.Helper()
	openOnCanvas(t, p, e2e.Video(0, 64, 8, 24, "poster"), "9")
	const posterIsSaved = `app.graphToPrompt().then(({ output }) => String("workshop-poster" in output[9].inputs
		|| saveNode.widgets.findIndex((w) => w.name === "workshop-poster") in saveNode.serialize().widgets_values))`
	for i, take := range []struct{ rgb, channel int }{{0xff0000, 0}, {0x0000ff, 2}} {
		p.Text(holdVideos)
		p.Text(fmt.Sprintf(`app.graph.getNodeById(1).widgets.find((w) => w.name === "color").value = %d, ""`, take.rgb))
		runShortJob(t, a, p, p.QueueByButton)
		p.When(fmt.Sprintf(`%s === %d`, posterColour, take.channel))
		keep(p, fmt.Sprintf("%s-poster-%d", label, i+1))
		if p.Text(posterIsSaved) != "false" {
			t.Error("the poster's widget is saved in the job or the workflow")
		}
		p.Text(`window.posterHeight = saveNode.size[1], releaseVideos(), ""`)
		p.When(fmt.Sprintf(`((video) => video?.offsetHeight > 0 && video.src.includes("poster_0000%d"))(saveNode.videoContainer?.querySelector("video"))
			&& !document.querySelector(".workshop-poster")`, i+1))
		if grown := p.Text(`String(Math.max(0, Math.round(saveNode.size[1] - posterHeight)))`); grown != "0" {
			t.Errorf("the node grew by %s pixels when the video replaced the poster", grown)
		}
	}
	keep(p, label+"-poster-replaced")
}
