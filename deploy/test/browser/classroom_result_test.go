//go:build real

package browser_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// result runs a workflow twice on the canvas itself: the first result is the connection's first video.
func (c *classroom) result(b *testing.B) {
	source := footage(b)
	for _, s := range c.sites() {
		upload(b, s.api, nil, "result.mp4", source)
	}
	first, later := map[*site]loads{}, map[*site]loads{}
	repeat(b, c.sites(), func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, participant)
		l.Block("*://*:*/*/view?*type=input*") // Load Video's own preview
		opened := time.Now()
		l.StartLoading(l.origin + s.prefix + "/")
		l.When(canvasReady)
		l.WaitQuiet()
		l.CloseDialogs()
		openOnCanvas(b, l.Page, e2e.Graph{
			"1": {Class: "LoadVideo", Inputs: map[string]any{"file": "result.mp4"}},
			"2": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("1", 0), "filename_prefix": "result", "format": "auto", "codec": "auto"}},
		}, "2")
		if slices.ContainsFunc(l.recorder.Between(opened, time.Now()), func(e browser.Exchange) bool { return e.Status == http.StatusPartialContent }) {
			b.Fatal("the page loaded a video before the first result")
		}
		l.Text(`app.api.addEventListener("executed", () => (window.announced = Date.now())), ""`)
		first[s] = append(first[s], l.runAndPlay("result-first", len(first[s])))
		later[s] = append(later[s], l.runAndPlay("result-later", len(later[s])))
		keep(l.Page, "classroom-result-"+s.name)
	})
	reportVideo("result_first", len(source), first[c.ours], first[c.peer])
	reportVideo("result_later", len(source), later[c.ours], later[c.peer])
}

// runAndPlay presses Run, and measures from the message that announces the video until the node
// shows it in its player. The poster does not count.
func (l *laptop) runAndPlay(name string, run int) load {
	prefix := fmt.Sprintf("%s-%s-%d", name, l.site.name, run)
	l.Text(fmt.Sprintf(`saveNode.widgets.find((w) => w.name === "filename_prefix").value = %q`, prefix))
	time.Sleep(3 * pause) // the connection idles, as it does during a render
	l.link.Reset()
	l.QueueByButton()
	ready := l.When(fmt.Sprintf(`saveNode.videoContainer?.querySelector('video[src*=%q]')?.offsetHeight > 0`, prefix))
	announced, err := time.Parse(time.RFC3339, l.Text(`new Date(announced).toISOString()`))
	check(l.b, err)
	return l.record(name, announced, ready)
}
