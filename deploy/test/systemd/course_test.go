//go:build linux && real

package systemd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// On an installed server, the instructor enters people and a first day, and accepts every suggestion. After
// the rehearsal, a long queue brings a second machine with a real ComfyUI, which goes when the queue is quiet.
func TestRealSystemdOneAmountRunsTheCourse(t *testing.T) {
	systemd.Run(t, systemd.Options{RealComfyUI: true, LetsEncrypt: true}, func(n *systemd.Network) {
		n.PublishRelease(t)
		server := n.NewMachine(t, "server", systemd.MachineOptions{Blank: true, Public: true})
		expectUpgradeOutput(t, server.Converse(t, deploymentScript(t, fromRelease), newServerReplies(n)...), 0, dashboardLine)
		n.Verda.AddSharedVolume("models", "FIN-02", 200)
		workflow := filepath.Join(t.TempDir(), "first.json")
		if err := os.WriteFile(workflow, []byte(videoTemplate(n.Publish(t, "tint.safetensors", weightstest.Upscaler(0x10)))), 0o600); err != nil {
			t.Fatal(err)
		}
		board, video := openDashboard(t), firstVideo(workflow)
		board.Screen(1440, 1000, false)
		video.Budget, video.GPUType, video.Seen = "", "", func(screen string) { saveScreenshot(board, "course-"+screen) }
		effort := board.OrderFirstVideo(video)
		rehearsed := bootRentedMachine(t, n, systemd.MachineOptions{})
		board.WaitRehearsalVideo(45 * time.Minute)
		rehearsed.PowerCut(t)
		board.ClickOn(`dialog[open] [aria-label="Close"]`, 1)
		showPlan(board)
		board.WaitText("your rehearsal")
		video.Seen("rehearsed")

		admin := &e2e.Client{Base: systemd.URL + "/admin", User: "admin", Pass: systemd.AdminPassword}
		plan := func() (p status.Plan) {
			admin.JSON(t, "GET", "/api/plan", nil, &p)
			return p
		}
		now := time.Now() // This stands in for the days until class.
		admin.JSON(t, "POST", "/api/plan", status.Order{Verb: status.VerbMoveDay, Name: plan().Days[0].Key, At: now.UnixMilli(), Until: now.Add(3 * time.Hour).UnixMilli()}, nil)
		awaitInstances(t, n, board, 1)
		bootRentedMachine(t, n, systemd.MachineOptions{})
		var view status.View
		awaitGPUs := func(want int, state string) {
			systemd.Until(t, 20*time.Minute, fmt.Sprint(want, " GPUs are ", state), func() error {
				view = status.View{}
				admin.JSON(t, "GET", "/api/status", nil, &view)
				if len(view.Workers) != want || slices.ContainsFunc(view.Workers, func(w status.Worker) bool { return w.State != state }) {
					return fmt.Errorf("got %+v", view.Workers)
				}
				return nil
			})
		}
		awaitGPUs(1, "idle")
		people := slices.DeleteFunc(view.People, func(p status.Person) bool { return !p.IsNamedParticipant() })
		var clients []*e2e.Client
		for _, p := range people {
			clients = append(clients, server.Participant(t, string(p.Name)))
		}
		queued := 0
		systemd.Until(t, 20*time.Minute, "a second machine is rented", func() error {
			if len(n.Verda.Live()) > 1 {
				return nil
			}
			for admin.JSON(t, "GET", "/api/status", nil, &view); view.Counts.Waiting < 10*len(people); view.Counts.Waiting++ {
				queued++
				submit(t, clients[queued%len(clients)], longVideo(queued))
			}
			return fmt.Errorf("%d jobs have been queued", queued)
		})
		extra := bootRentedMachine(t, n, systemd.MachineOptions{})
		awaitGPUs(2, "running")
		board.Text(`location.hash = "machines"`)
		board.When(`document.querySelectorAll("[data-machine][data-state=rendering]").length === 2`)
		video.Seen("two-machines")

		for _, c := range clients {
			c.JSON(t, "POST", "/queue", map[string]any{"clear": true}, nil)
		}
		awaitInstances(t, n, board, 1)
		extra.PowerCut(t)
		showPlan(board)
		video.Seen("one-machine")
		if violations := n.Verda.Violations(); len(violations) > 0 {
			t.Errorf("violations: %q", violations)
		}
		systemd.Report("course clicks=%d values=%d files=%d rentals=%d shown_eur=%.2f billed_eur=%.2f",
			effort.Clicks, effort.Values, effort.Files, len(n.Verda.Instances()), float64(plan().Costs.Spent["EUR"])/1e6, n.Verda.Bill().Total())
	})
}

// longVideo takes a CPU some seconds, and little memory.
func longVideo(rgb int) e2e.Graph {
	g := e2e.Video(rgb, 64, 40, 24, "video")
	g["2"] = e2e.Node{Class: "ImageBlur", Inputs: map[string]any{"image": e2e.Link("1", 0), "blur_radius": 31, "sigma": 5}}
	g["4"].Inputs["images"] = e2e.Link("2", 0)
	return g
}

func awaitInstances(t *testing.T, n *systemd.Network, board *browser.Page, want int) {
	t.Helper()
	systemd.Until(t, 20*time.Minute, fmt.Sprint(want, " machines are rented"), func() error {
		if live := n.Verda.Live(); len(live) != want {
			return fmt.Errorf("%d are: %s", len(live), board.Text(`document.getElementById("bar").innerText`))
		}
		return nil
	})
}
