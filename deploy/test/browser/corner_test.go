//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func instruct(t *testing.T, a *e2e.Agent, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// cornerProblems lists what is wrong with the size and position of our notices.
const cornerProblems = `(() => {
	const ours = document.querySelector("#workshop"), r = ours.getBoundingClientRect(), found = [];
	if (r.width * r.height > 0.09 * innerWidth * innerHeight) found.push("they take " + r.width + " x " + r.height);
	if (r.left > 80 || innerHeight - r.bottom > 20) found.push("they are not in the corner");
	for (const e of document.querySelectorAll("button, [role=dialog]")) {
		const o = e.getBoundingClientRect();
		if (ours.contains(e) || !e.checkVisibility({ visibilityProperty: true, opacityProperty: true })) continue;
		for (let x = Math.max(r.left, o.left) + 1; x < Math.min(r.right, o.right); x += 8) {
			for (let y = Math.max(r.top, o.top) + 1; y < Math.min(r.bottom, o.bottom); y += 8) {
				if (ours.contains(document.elementFromPoint(x, y))) found.push("they cover " + (e.ariaLabel || e.innerText).slice(0, 40));
			}
		}
	}
	return [...new Set(found)].join("; ");
})()`

func TestNoticesTakeOneCornerAndCoverNoDialog(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			a := start(t, version)
			ann := a.Client("user001")
			file := filepath.Join(t.TempDir(), "Rain on glass.json")
			if err := os.WriteFile(file, []byte(slowGraph(0.1, 1, 3, "fixed")), 0o600); err != nil {
				t.Fatal(err)
			}
			instruct(t, a, "queue", "pause", "--why", "lunch until 13:00")
			for i := range 12 {
				ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(i, 16, 0, 1)}, nil)
			}
			for i := range 3 {
				instruct(t, a, "class", "say", fmt.Sprintf("Message %d: bring one take that you like, and be ready to say what you changed.", i))
				instruct(t, a, "class", "handout", file, "--note", "Try this next")
			}
			ann.JSON(t, "POST", "/workshop/hand", map[string]string{"text": "My LoRA does not show up"}, nil)
			ann.JSON(t, "POST", "/workshop/look", map[string]int{"minutes": 60}, nil)

			p := visit(t, a, "user001", "prefix", version, nil)
			p.CloseDialogs()
			inboxShows(t, p, "sent a workflow", "Paused", "12 waiting", "Hand raised", "Inbox 6")
			check := func(state string) {
				t.Helper()
				for _, size := range [][2]int64{{1280, 800}, {1440, 900}} {
					p.Screen(size[0], size[1], true)
					p.WaitQuiet()
					keep(p, fmt.Sprintf("corner-%s-%s-%d", version, state, size[0]))
					if problems := p.Text(cornerProblems); problems != "" {
						t.Errorf("%s at %v: %s", state, size, problems)
					}
				}
			}
			check("canvas")
			p.ShowTemplates()
			check("templates")
			p.CloseDialogs()

			instruct(t, a, "class", "say", "Back at two.")
			inboxShows(t, p, "Back at two.", "Inbox 7")
			p.Click("^Inbox")
			inboxShows(t, p, "11 more waiting", "Your hand is raised: My LoRA does not show up", "Revoke access")
			keep(p, "corner-"+version+"-open")
		})
	}
}
