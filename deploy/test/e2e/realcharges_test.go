//go:build real

package e2e_test

import (
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/comfyorgmock"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

var chargesSeed = flag.Uint64("charges-seed", 1, "order of the faults in TestRealPaidNodesAreChargedOnce")

// chargesTest is a workshop whose real ComfyUI pays a mock of Comfy.org.
type chargesTest struct {
	*e2e.PackWorkshop
	service *comfyorgmock.Mock
	ann     *e2e.Client
}

func TestRealPaidNodesAreChargedOnce(t *testing.T) {
	c := &chargesTest{service: comfyorgmock.Start(t)}
	c.PackWorkshop = e2e.NewPackFixture(t).StartWorkshop(t, e2e.PackWorkshopOptions{
		Preinstalled: true, GPUArgs: []string{"--comfyui-args=--cpu --comfy-api-base=" + c.service.URL},
	})
	c.ann = c.Client("user001")
	e2e.Until(t, jobDeadline, "the gateway knows the paid nodes", func() bool {
		_, _, body, _ := c.ann.Do("GET", "/object_info/KlingVideoNode", nil)
		return strings.Contains(string(body), "KlingVideoNode")
	})
	t.Run("unchanged node", c.checkReuse)
	t.Run("faults", c.checkFaults)
	t.Run("failures", c.checkFailures)
	t.Run("long outage", c.checkOutage)
	t.Logf("%d charges", len(c.service.Ledger()))
}

func queuePaid(t *testing.T, c *e2e.Client, id string, graph e2e.Graph) string {
	t.Helper()
	key := map[string]any{"api_key_comfy_org": comfyorgmock.KeyPrefix + c.User}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "prompt_id": id, "extra_data": key}, nil)
	return id
}

// startHeld queues an image, and waits until it has been charged but isn't finished.
func (c *chargesTest) startHeld(t *testing.T, prompt string) string {
	t.Helper()
	c.service.Hold()
	id := queuePaid(t, c.ann, newPromptID(), e2e.PaidImage(prompt))
	e2e.Until(t, jobDeadline, "the job is charged", func() bool { return len(c.service.Charges(prompt)) > 0 })
	return id
}

// wantImage waits for a job's take, which must be the image of the prompt's last charge.
func (c *chargesTest) wantImage(t *testing.T, id, prompt string, clicks int) {
	t.Helper()
	var take e2e.Image
	e2e.Until(t, jobDeadline, "the take has arrived", func() bool {
		for _, f := range deliveredFiles(t, c.ann) {
			if f.job == id {
				take = f.Image
			}
		}
		return take.Filename != ""
	})
	awaitSuccess(t, c.ann, id)
	charges := c.service.Charges(prompt)
	if len(charges) != clicks {
		t.Fatalf("%q was charged %d times, want %d", prompt, len(charges), clicks)
	}
	want := charges[clicks-1].Colour
	if err := e2e.Near(viewFile(t, c.ann, take), int(want.R)<<16|int(want.G)<<8|int(want.B), 320, 1); err != nil {
		t.Errorf("%q: %v", prompt, err)
	}
}

func (c *chargesTest) wantWarning(t *testing.T, id string) {
	t.Helper()
	if said := fmt.Sprint(awaitJob(t, c.ann, id).Status); !strings.Contains(said, "may have been charged") {
		t.Errorf("the interrupted job says %s", said)
	}
}

// freezeAgent stops an agent, but not its ComfyUI, until the returned function is called.
func freezeAgent(t *testing.T, a *e2e.Agent) (thaw func()) {
	signal := func(s syscall.Signal) {
		if err := syscall.Kill(a.PID(), s); err != nil {
			t.Error(err)
		}
	}
	signal(syscall.SIGSTOP)
	thaw = func() { signal(syscall.SIGCONT) }
	t.Cleanup(thaw)
	return thaw
}

func (c *chargesTest) checkReuse(t *testing.T) {
	const still, repeats = "a lighthouse", 10
	animate := func(user *e2e.Client, motion string) {
		graph := e2e.PaidVideo(motion)
		graph["1"], graph["2"].Inputs["start_frame"] = e2e.PaidImage(still)["1"], e2e.Link("1", 0)
		awaitSuccess(t, user, queuePaid(t, user, newPromptID(), graph))
		if charges := c.service.Charges(motion); len(charges) != 1 || charges[0].Key != comfyorgmock.KeyPrefix+user.User {
			t.Errorf("the charges for %q are %+v", motion, charges)
		}
	}
	for i := range repeats {
		animate(c.ann, fmt.Sprint("motion ", i))
	}
	animate(c.Client("user002"), "another person's motion")
	animate(c.ann, "one more motion")
	if charges := c.service.Charges(still); len(charges) != 2 || charges[0].Key == charges[1].Key {
		t.Errorf("the still should be charged once to each person: %+v", charges)
	}

	video := e2e.PaidVideo("an unchanged video")
	for _, prefix := range []string{"first", "second"} {
		video["9"].Inputs["filename_prefix"] = prefix
		awaitSuccess(t, c.ann, queuePaid(t, c.ann, newPromptID(), video))
	}
	if n := len(c.service.Charges("an unchanged video")); n != 1 {
		t.Errorf("the video was charged %d times", n)
	}

	id := c.startHeld(t, "logged")
	if c.countLogs() == 0 {
		t.Error("the running job's request log wasn't found")
	}
	c.service.Release()
	c.wantImage(t, id, "logged", 1)
	e2e.Until(t, jobDeadline, "no request log is left for the next user", func() bool { return c.countLogs() == 0 })
}

func (c *chargesTest) countLogs() (n int) {
	_ = filepath.WalkDir(c.Dir, func(path string, _ fs.DirEntry, _ error) error { // Workspaces vanish meanwhile.
		if strings.Contains(path, "/api_logs/") {
			n++
		}
		return nil
	})
	return n
}

func (c *chargesTest) checkFaults(t *testing.T) {
	// Each fault hits a job that has been charged. It returns the job that should deliver, and the number of clicks.
	faults := []func(id, prompt string) (string, int){
		func(id, prompt string) (string, int) { // The reply was lost, so the page sends the same request again.
			return queuePaid(t, c.ann, id, e2e.PaidImage(prompt)), 1
		},
		func(id, _ string) (string, int) { // The server loses power.
			c.Kill()
			c.service.Release()
			c.Launch(t)
			c.Ready(t, jobDeadline)
			return id, 1
		},
		func(id, prompt string) (string, int) { // Stop, then Undo.
			c.ann.JSON(t, "POST", "/interrupt", map[string]any{"prompt_id": id}, nil)
			awaitEmptyQueue(t, c.ann)
			return queuePaid(t, c.ann, newPromptID(), e2e.PaidImage(prompt)), 2
		},
		func(id, prompt string) (string, int) { // ComfyUI is restarted, then Retry.
			c.Command(t, "worker", "restart", "gpu-1/0")
			c.wantWarning(t, id)
			return queuePaid(t, c.ann, newPromptID(), e2e.PaidImage(prompt)), 2
		},
	}
	for _, i := range rand.New(rand.NewPCG(*chargesSeed, 0)).Perm(len(faults)) {
		prompt := fmt.Sprint("fault ", i)
		id, clicks := faults[i](c.startHeld(t, prompt), prompt)
		c.service.Release()
		c.wantImage(t, id, prompt, clicks)
	}
}

// checkFailures compares what each failed job says with the ledger.
func (c *chargesTest) checkFailures(t *testing.T) {
	const key = comfyorgmock.KeyPrefix + "user001"
	stillThenVideo := func(prompt string) e2e.Graph {
		graph := e2e.PaidVideo(prompt + " " + comfyorgmock.Refused)
		graph["1"], graph["2"].Inputs["start_frame"] = e2e.PaidImage(prompt)["1"], e2e.Link("1", 0)
		return graph
	}
	cases := []struct {
		key   string
		graph e2e.Graph
	}{
		{key, e2e.PaidVideo(comfyorgmock.PollFails + "401")},
		{key, e2e.PaidVideo(comfyorgmock.PollFails + "402")},
		{key, e2e.PaidVideo(comfyorgmock.PollFails + "403")},
		{key, e2e.PaidVideo(comfyorgmock.DownloadFails)},
		{key, e2e.PaidImage(comfyorgmock.ReplyEmpty)},
		{key, stillThenVideo("a still before a refusal")},
		{comfyorgmock.NoCreditsKey, e2e.PaidVideo("no credits")},
		{"wrong", e2e.PaidVideo("a wrong key")},
	}
	for _, i := range rand.New(rand.NewPCG(*chargesSeed, 1)).Perm(len(cases)) {
		id, before := newPromptID(), len(c.service.Ledger())
		extra := map[string]any{"api_key_comfy_org": cases[i].key}
		c.ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": cases[i].graph, "prompt_id": id, "extra_data": extra}, nil)
		awaitJob(t, c.ann, id)
		var list struct {
			Failures []struct {
				ID             string `json:"prompt_id"`
				Reason, Detail string
			}
		}
		c.ann.JSON(t, "GET", "/workshop/failures", nil, &list)
		if len(list.Failures) == 0 || list.Failures[0].ID != id {
			t.Fatalf("case %d is not among the failures: %+v", i, list.Failures)
		}
		failure, charged := list.Failures[0], len(c.service.Ledger()) > before
		t.Logf("case %d, charged %t: %s", i, charged, failure.Reason)
		if charged != (cases[i].key == key) || strings.Contains(failure.Reason, "may have been charged") != charged {
			t.Errorf("case %d was charged: %t, and says %+v", i, charged, failure)
		}
	}
}

// checkOutage separates the worker from the server while one job runs and another waits, until the first has failed.
func (c *chargesTest) checkOutage(t *testing.T) {
	first := c.startHeld(t, "first")
	second := queuePaid(t, c.ann, newPromptID(), e2e.PaidImage("second"))
	thawServer := freezeAgent(t, c.Agent)
	c.service.Release()
	e2e.Until(t, jobDeadline, "ComfyUI has saved the first result", func() bool {
		saved := false
		_ = filepath.WalkDir(filepath.Join(c.Dir, "gpu-1"), func(path string, _ fs.DirEntry, _ error) error {
			saved = saved || strings.HasSuffix(path, "paid_00001_.png")
			return nil
		})
		return saved && c.service.Charges("first")[0].Fetched
	})
	thawWorker := freezeAgent(t, c.GPU)
	thawServer()
	c.wantWarning(t, first)
	thawWorker()
	e2e.Until(t, jobDeadline, "the result has replaced the failure", func() bool { return awaitJob(t, c.ann, first).Status.Result == "success" })
	c.wantImage(t, first, "first", 1)
	c.wantImage(t, second, "second", 1)
}
