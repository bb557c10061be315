package localsetup

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// scriptedAgent reports one task per request for the plan, and then repeats the last.
type scriptedAgent struct {
	tasks   []status.Task
	answers map[string]string // JSON by path
}

func (a *scriptedAgent) Get(_ context.Context, path string, out any) error {
	if plan, ok := out.(*status.Plan); ok {
		plan.Machines = []status.SetUp{{Task: a.tasks[0], Version: "0.33.0"}}
		a.tasks = a.tasks[min(1, len(a.tasks)-1):]
		return nil
	}
	if answer, ok := a.answers[path]; ok {
		return json.Unmarshal([]byte(answer), out)
	}
	return errors.New("unavailable")
}

// transcript follows an agent for at most 150 virtual seconds.
func transcript(t *testing.T, installed bool, agent *scriptedAgent) string {
	t.Helper()
	cfg := &config.Config{StateDir: filepath.Join(t.TempDir(), "state")}
	if installed {
		dir := software.Installer(cfg).Folder("0.33.0")
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "comfyume-installed.txt"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()
		Follow(ctx, &out, agent, cfg)
	})
	return out.String()
}

func TestFailureIsShownOnceAndSetupContinues(t *testing.T) {
	noGit := status.Task{Phase: operations.Download, Words: "failed while downloading", Failed: true, Lines: []string{"git is not installed"}}
	got := transcript(t, false, &scriptedAgent{
		tasks: []status.Task{
			noGit, noGit,
			{Phase: operations.Python, Words: "installing Python"},
			{Phase: operations.Models, Words: "downloading models"},
			{Phase: operations.Models, Words: "downloading models, 1 GB of 7 GB"},
			{Phase: operations.Ready},
		},
		answers: map[string]string{
			"/api/status":             `{"templates":[{"name":"first_picture","source":"example"}]}`,
			"/api/templates/official": `{"starter":"b","templates":[{"name":"a"},{"name":"b","title":"Small","size":6979321856}]}`,
		},
	})
	want := "\n" + introduction(0, 0) + `  Setup failed while downloading:
    git is not installed
  The setup retries automatically. Fix the problem above, or press Ctrl+C to stop.
  Setup: installing Python
  Setup: downloading models, 1 GB of 7 GB
ComfyUI 0.33.0 is ready.
Open the Instructor link and select "Try a small template" to add Small, a 7.0 GB download.
`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestSlowPhaseIsMentionedEveryMinute(t *testing.T) {
	got := transcript(t, true, &scriptedAgent{tasks: []status.Task{{Phase: operations.Libraries, Words: "installing libraries for 6 min (longer than usual)"}}})
	if want := "\n  Setup: installing libraries\n  Still installing libraries (1 min)\n  Still installing libraries (2 min)\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMissingGPUNamesTheAlternatives(t *testing.T) {
	got := transcript(t, false, &scriptedAgent{tasks: []status.Task{{Phase: operations.Driver, Failed: true}}})
	if strings.Count(got, "RUN_ARGS=--comfyui-args=--cpu") != 1 {
		t.Errorf("got %s", got)
	}
}

func TestNextStepWithoutAStarter(t *testing.T) {
	for want, answers := range map[string]map[string]string{
		"Open the Participant link to make a take.\n":               {"/api/status": `{"templates":[{"name":"rain","source":"added"}]}`},
		"Open the Instructor link and select \"Add a template\".\n": nil,
	} {
		got := transcript(t, true, &scriptedAgent{tasks: []status.Task{{Phase: operations.Ready}}, answers: answers})
		if got != "\nComfyUI 0.33.0 is ready.\n"+want {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}

func TestLowDiskSpaceIsMentioned(t *testing.T) {
	if got := introduction(100e9, 3e9); !strings.Contains(got, "only 3.0 GB is available") {
		t.Errorf("with 3 GB: %s", got)
	}
	if got := introduction(100e9, 30e9); strings.Contains(got, "Warning") {
		t.Errorf("with 30 GB: %s", got)
	}
}
