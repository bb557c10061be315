//go:build e2e

package e2e_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// invitePaidMachine returns the options of a machine with the settings and the pass from a new setup script.
func invitePaidMachine(t *testing.T, server *e2e.Agent, hall string, workers int, args ...string) e2e.Options {
	t.Helper()
	script := does(t, server, "node", "invite", "--paid-services", "--workers", strconv.Itoa(workers))
	flag := regexp.MustCompile(`--paid-workers=\d+`).FindString(script)
	pass := regexp.MustCompile(`(?m)^COMFYUME_PAID_PASS=.+$`).FindString(script)
	if flag == "" || pass == "" {
		t.Fatalf("the script has no setting or no pass:\n%s", script)
	}
	return e2e.Options{Roles: "gpu", Hall: hall, Name: "cpu", Args: append(args, flag), Env: []string{pass}}
}

// awaitWithoutGPUs returns the first view that meets a condition. It fails if any view has a GPU.
func awaitWithoutGPUs(t *testing.T, server *e2e.Agent, within time.Duration, what string, cond func(status.View) bool) (view status.View) {
	t.Helper()
	e2e.Until(t, within, what, func() bool {
		view = status.View{}
		if err := json.Unmarshal([]byte(site(t, server, "/api/status")), &view); err != nil || len(view.Workers) > 0 {
			t.Fatalf("%v, with the GPUs %+v", err, view.Workers)
		}
		return cond(view)
	})
	return view
}

func paidWorkersAreIdle(want int) func(status.View) bool {
	return func(v status.View) bool {
		return len(v.PaidWorkers) == want && !slices.ContainsFunc(v.PaidWorkers, func(w status.Worker) bool { return w.State != "idle" })
	}
}

func TestMachineForPaidServicesIsNeverAGPU(t *testing.T) {
	t.Parallel()
	hall := e2e.Hall(t)
	server := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Args: []string{"--comfyui-source=file://" + t.TempDir()}})
	await := func(what string, cond func(status.View) bool) status.View {
		t.Helper()
		return awaitWithoutGPUs(t, server, 2*time.Minute, what, cond)
	}
	gpu := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: []string{"--comfyui-url=sketch"}})
	awaitIdleGPUs(t, server, 1)
	does(t, gpu, "node", "leave", "--yes")
	gpu.Kill()
	e2e.Until(t, 2*time.Minute, "a job is waiting for a GPU", func() bool {
		code, _, _, _ := server.Client("user001").Do("POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0, 16, "local")})
		return code == 200
	})
	e2e.Until(t, 2*time.Minute, "the GPU has gone", func() bool {
		var v status.View
		return json.Unmarshal([]byte(site(t, server, "/api/status")), &v) == nil && len(v.Workers) == 0
	})

	uninvited := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "uninvited", Args: []string{"--comfyui-url=sketch", "--paid-workers=1"}})
	await("the uninvited machine is told why it can't join", func(status.View) bool {
		out, _ := cli(t, uninvited, "status")
		return regexp.MustCompile(`no\s+valid\s+invitation`).MatchString(out)
	})

	cpu := e2e.Start(t, invitePaidMachine(t, server, hall, 2, "--comfyui-url=sketch"))
	await("the invited machine is idle", paidWorkersAreIdle(1))
	if out, _ := cli(t, cpu, "doctor"); regexp.MustCompile(`(?i)no GPU`).MatchString(out) || !regexp.MustCompile(`paid\s+services\s+only`).MatchString(out) {
		t.Errorf("its doctor says:\n%s", out)
	}

	does(t, cpu, "node", "leave", "--yes")
	cpu.Kill()
	rejoined := time.Now().UnixMilli()
	cpu.Launch(t)
	view := await("it has rejoined", func(v status.View) bool { return paidWorkersAreIdle(1)(v) && v.PaidWorkers[0].Since > rejoined })
	if len(view.Queue) != 1 || view.Queue[0].State != jobs.Pending || len(view.Recent) > 0 {
		t.Errorf("the GPU job did not keep waiting: %+v, %+v", view.Queue, view.Recent)
	}
}
