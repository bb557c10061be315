//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func newStaleStandbyClass(t *testing.T, hall string) *lostServerClass {
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	c := &lostServerClass{courseSetup: newCourseSetup(t, account, "COMFYUME_LOOPBACK_DIR="+hall)}
	c.server = c.agent
	c.connectBackups(t, c.board)
	c.standby = e2e.Start(t, e2e.Options{Roles: "gateway,queue", Hall: hall, Name: "mac", Args: []string{"--voter=never"}})
	return c
}

// switchTo kills the server in use, and starts another.
func (c *lostServerClass) switchTo(t *testing.T, a *e2e.Agent) {
	c.agent.Kill()
	c.agent = a
	a.Launch(t)
	e2e.Until(t, classTimeout, "the gateway answers", func() bool { _, _, _, err := a.Client("user001").Do("GET", "/healthz", nil); return err == nil })
	c.board.Goto(c.command(t, "dashboard", "--no-browser"))
}

func (c *lostServerClass) sleepStandby(t *testing.T) {
	e2e.Until(t, classTimeout, "the standby can read the backups", func() bool {
		return exec.CommandContext(t.Context(), e2e.Binary(t), "backup", "ls", "--state-dir", c.standby.StateDir).Run() == nil
	})
	c.standby.Kill()
}

func (c *lostServerClass) takeOverAfterBackup(t *testing.T) {
	c.command(t, "backup", "run")
	c.switchTo(t, c.standby)
	board := c.board
	press(board, "Take over")
	board.WaitText("newer than this machine's data")
	c.show(t, board, "stale-take-over")
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("Continue the class")
	closeDialog(t, board)
	c.standby.Ready(t, classTimeout)
}

func (c *lostServerClass) reviewBackup(t *testing.T) {
	t.Helper()
	board := c.board
	showAttention(board)
	press(board, "Recover missing work")
	wait(board, "dialog[open] [name=kit]")
	board.Text(fmt.Sprintf(`{ const chosen = new DataTransfer(); chosen.items.add(new File([%q], "kit.env")); document.querySelector("dialog [name=kit]").files = chosen.files; "" }`, c.kit))
	press(board, "Review")
}

// TestStaleStandbyLosesNoWork lets the standby sleep through day 2, and then through the server's return.
func TestStaleStandbyLosesNoWork(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	c := newStaleStandbyClass(t, e2e.Hall(t))
	board := c.board
	addShot := func(prompt string) {
		c.agent.Client("user001").JSON(t, "POST", "/workshop/film/shots", map[string]any{"shots": []map[string]string{{"prompt": prompt}}}, nil)
	}
	wantShots := func(want ...string) {
		t.Helper()
		var film struct{ Shots []struct{ Prompt string } }
		c.agent.Client("user001").JSON(t, "GET", "/workshop/film", nil, &film)
		var got []string
		for _, shot := range film.Shots {
			got = append(got, shot.Prompt)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("the film has %q, want %q", got, want)
		}
	}
	addShot("day 1")
	c.sleepStandby(t)
	addShot("day 2")
	c.command(t, "user", "disable", "user002")
	c.takeOverAfterBackup(t)
	addShot("day 3")
	c.reviewBackup(t)
	board.WaitText("blocked in the other copy; active now")
	if text := board.Text(`document.querySelector("dialog[open]").textContent`); !regexp.MustCompile(`mello made on .+ at \d\d:\d\d`).MatchString(text) {
		t.Errorf("the review doesn't name the backup's machine and time: %q", text)
	}
	c.show(t, board, "recover-missing-work")
	wantShots("day 1", "day 3")
	press(board, "Recover")
	board.WaitText("Ask everyone to reload")
	wantShots("day 1", "day 2", "day 3")
	var sources struct{ Left []struct{ Name string } }
	requireOK(t, json.Unmarshal([]byte(c.command(t, "raft", "salvage", "--json")), &sources))
	if said := runTool(t, "env", "-i", e2e.Binary(t), "raft", "salvage", "--state-dir", c.agent.StateDir, sources.Left[0].Name, "--yes", "--env-file", writeTemp(t, []byte(c.kit))); !strings.Contains(said, "nothing to restore") {
		t.Errorf("a second recovery said %q", said)
	}

	c.switchTo(t, c.server)
	board.WaitText("Stopped: mac has newer work")
	c.show(t, board, "superseded")
	press(board, "Continue here")
	confirm(t, board)
	addShot("day 4")
	c.standby.Launch(t)
	c.await(t, "the standby has set its data aside", func(v status.View) bool {
		return slices.ContainsFunc(v.Attention, func(p status.Problem) bool { return condition.WorkToSalvage.Is(p) && p.Subject.Node == "mac" })
	})
	showAttention(board)
	press(board, "Recover missing work")
	board.WaitText("Data that mac set aside")
	board.Text(`document.querySelector("dialog .option")?.click() ?? ""`) // It may have made a backup too.
	press(board, "Review")
	press(board, "Recover")
	board.WaitText("Ask everyone to reload")
	wantShots("day 1", "day 2", "day 3", "day 4")
	c.await(t, "the warning has cleared", func(v status.View) bool { return !slices.ContainsFunc(v.Attention, condition.WorkToSalvage.Is) })
}
