//go:build browser

package browser_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// A named workflow keeps its takes when one of them is reopened and saved under another name. The new name is then
// used in another browser, and an instructor who looks sees the nodes although they are far from the origin.
func TestShotsFollowTheTabName(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			a := start(t, version)
			ann := a.Client("user001")
			var made struct {
				Takes []struct {
					ID, Shot string
					N        int
					Key      string `json:"shot_id"`
				}
			}
			run := func(t *testing.T, p *browser.Page, want ...string) {
				t.Helper()
				p.Text(fmt.Sprintf(`String((app.rootGraph ?? app.graph).nodes.find((n) => n.type === "EmptyImage").widgets[3].value = %d)`, len(want)))
				p.QueueByButton()
				e2e.Until(t, 2*time.Minute, "the take", func() bool {
					made.Takes = nil // a take has no number until its job has ended
					ann.JSON(t, "GET", "/workshop/takes", nil, &made)
					return len(made.Takes) == len(want) && made.Takes[0].N > 0
				})
				var got []string
				for _, k := range made.Takes {
					got = append(got, fmt.Sprintf("%s #%d", k.Shot, k.N))
				}
				if !slices.Equal(got, want) {
					t.Fatalf("after running %+v the takes are %+v, want %q", p.ActiveWorkflow(), made.Takes, want)
				}
			}
			const rooftop = "workflows/Shot 3 rooftop (2).json" // The last run differs from the saved file.

			t.Run("first browser", func(t *testing.T) {
				p := visit(t, a, "user001", "prefix", version, nil)
				p.CloseDialogs()
				far := strings.ReplaceAll(slowGraph(0, 1, 3, "fixed"), `,100],"size"`, `,7000],"size"`)
				p.Text(`app.loadGraphData(` + far + `, true, true, "video_wan").then(() => "")`)
				run(t, p, "video_wan #1")

				p.Goto(a.URL + "/user001/?take=" + made.Takes[0].ID)
				p.WaitAppReady()
				e2e.Until(t, time.Minute, "the take is in front", func() bool { return p.ActiveWorkflow().Path == "workflows/video_wan take 1.json" })
				run(t, p, "video_wan #2", "video_wan #1")
				p.SaveWorkflow("Shot 3 rooftop")
				run(t, p, "Shot 3 rooftop #1", "video_wan #2", "video_wan #1")
			})

			t.Run("second browser", func(t *testing.T) {
				p := visit(t, a, "user001", "prefix", version, nil)
				e2e.Until(t, time.Minute, "the last run", func() bool { return p.ActiveWorkflow().Path == rooftop })
				keep(p, "shots-second-browser-"+version)
				if got := p.ActiveWorkflow(); !got.Temporary || len(p.Nodes()) != 3 {
					t.Errorf("the tab is %+v with the nodes %+v", got, p.Nodes())
				}
				run(t, p, "Shot 3 rooftop #2", "Shot 3 rooftop #1", "video_wan #2", "video_wan #1")
			})

			t.Run("look", func(t *testing.T) {
				ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 60}, nil)
				var look struct{ URL string }
				admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
				admin.JSON(t, "POST", "/api/look", map[string]string{"user": "user001"}, &look)
				p := browser.Open(t, browser.Options{URL: look.URL, FrontendLabel: "look", ReducedMotion: true})
				p.WaitAppReady()
				e2e.Until(t, time.Minute, "the nodes are on screen", func() bool {
					return p.Read(`String(app.canvas.visible_nodes.length)`) == "3"
				})
				keep(p, "shots-look-"+version)
			})
		})
	}
}
