//go:build real && e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/comfyorgmock"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// How long a test watches for something that must not happen. A node that is still running buys as
// soon as its upload is answered, and polls at least every five seconds.
const (
	purchaseWindow = 3 * time.Second
	pollWindow     = 8 * time.Second
)

// outliveTest is a workshop with one worker, whose real ComfyUI pays a mock of Comfy.org.
type outliveTest struct {
	server  *e2e.Agent
	service *comfyorgmock.Mock
}

func TestRealNothingOutlivesItsJob(t *testing.T) {
	service, fixture := comfyorgmock.Start(t), e2e.NewPackFixture(t)
	fixture.AddPack(t, "testdata/packs/lingering_nodes")
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{
		Preinstalled: true, GPUArgs: []string{"--comfyui-args=--cpu --comfy-api-base=" + service.URL},
	})
	o := outliveTest{workshop.Agent, service}
	o.checkPaidNodes(t)
	o.run(t, "Stop beside a sampler buys nothing", o.checkStopBesideSampler)
	o.run(t, "a thread's file stays in its job", o.checkThread)
	o.run(t, "an unchanged model is bought once", o.checkModelReuse)
	t.Run("a task that won't end restarts ComfyUI", o.checkStubbornTask)
}

func TestRealNothingOutlivesItsJobOnAPaidMachine(t *testing.T) {
	service, hall := comfyorgmock.Start(t), e2e.Hall(t)
	args := e2e.PaidComfyUIArgs(t, service.URL)
	server := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello"})
	cpu := e2e.Start(t, invitePaidMachine(t, server, hall, 1, args...))
	defer cpu.Stop(t) // ComfyUI must end before the mock does.
	awaitWithoutGPUs(t, server, 15*time.Minute, "the worker is idle", paidWorkersAreIdle(1))
	outliveTest{server, service}.checkPaidNodes(t)
}

// ComfyUI before 0.48 cancels a job's nodes itself, so it needs no hook.
func TestRealAttachedComfyUIGetsOnlySafePaidJobs(t *testing.T) {
	service, hall := comfyorgmock.Start(t), e2e.Hall(t)
	comfyUI := e2e.StartComfyUI(t, t.TempDir(), "--comfy-api-base", service.URL)
	o := outliveTest{e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello"}), service}
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "attached", Args: []string{"--comfyui-url=" + comfyUI.Base}})
	if operations.LeavesTasksRunning(o.worker(t).ComfyUI) {
		o.checkPaidJobWaits(t)
	} else {
		o.checkPaidNodes(t)
	}
}

func (o outliveTest) checkPaidJobWaits(t *testing.T) {
	o.awaitPaidNodes(t)
	ann := o.server.Client("user001")
	queuePaid(t, ann, newPromptID(), e2e.PaidImage("a barred job"))
	runSuccessfully(t, ann, e2e.Inverted(0, 16, "local"))
	e2e.Until(t, jobDeadline, "the dashboard says why", func() bool {
		return slices.ContainsFunc(o.view(t).Attention, condition.JobsNeedSafeComfyUI.Is)
	})
	var waiting struct{ Jobs []struct{ Reason string } }
	ann.JSON(t, "GET", "/workshop/queue", nil, &waiting)
	if t.Log(waiting); len(waiting.Jobs) != 1 || !strings.Contains(waiting.Jobs[0].Reason, "could keep spending credits after Stop") {
		t.Error("the job doesn't say why it is waiting")
	}
	does(t, o.server, "worker", "paid-only", "attached/0")
	e2e.Until(t, jobDeadline, "the dashboard names the reserved machine", func() bool {
		return slices.ContainsFunc(o.view(t).Attention, condition.PaidJobsBarred.Is)
	})
	if charges := o.service.Ledger(); len(charges) > 0 {
		t.Errorf("the job was charged: %+v", charges)
	}
}

func (o outliveTest) awaitPaidNodes(t *testing.T) {
	e2e.Until(t, jobDeadline, "the gateway knows the paid nodes", func() bool {
		_, _, body, _ := o.server.Client("user001").Do("GET", "/object_info/KlingVideoNode", nil)
		return strings.Contains(string(body), "KlingVideoNode")
	})
}

func (o outliveTest) checkPaidNodes(t *testing.T) {
	o.awaitPaidNodes(t)
	o.run(t, "the next person gets no file or text", o.checkNextPerson)
	o.run(t, "a failed job buys nothing", o.checkFailure)
	o.run(t, "Stop during an upload buys nothing", o.checkStopDuringUpload)
	o.run(t, "Stop reaches a waiting node", o.checkStopWhileWaiting)
}

// run also checks that ComfyUI runs another job afterwards, and hasn't been restarted.
func (o outliveTest) run(t *testing.T, name string, check func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		before := o.worker(t).Starts
		check(t)
		o.service.Release()
		o.service.ReleaseUploads()
		bob := o.server.Client("user002")
		awaitSuccess(t, bob, queuePaid(t, bob, newPromptID(), e2e.PaidImage("after: "+name)))
		if restarts := o.worker(t).Starts - before; restarts != 0 {
			t.Errorf("ComfyUI was restarted %d times", restarts)
		}
	})
}

func (o outliveTest) view(t *testing.T) (view status.View) {
	if err := json.Unmarshal([]byte(site(t, o.server, "/api/status")), &view); err != nil {
		t.Fatal(err)
	}
	return view
}

func (o outliveTest) worker(t *testing.T) (w status.Worker) {
	e2e.Until(t, jobDeadline, "the worker is idle", func() bool {
		view := o.view(t)
		for _, w = range slices.Concat(view.Workers, view.PaidWorkers) {
			return w.State == "idle"
		}
		return false
	})
	return w
}

// animatedStill uploads a start frame, and then buys a clip.
func animatedStill(prompt string) e2e.Graph {
	graph := e2e.PaidVideo(prompt)
	graph["1"] = e2e.Node{Class: "EmptyImage", Inputs: map[string]any{"width": 320, "height": 320, "batch_size": 1, "color": 0}}
	graph["2"].Inputs["start_frame"] = e2e.Link("1", 0)
	return graph
}

// modelNode is the ID of paidModel in a graph.
const modelNode = "7770777"

// paidModel writes its result into the output folder itself.
func paidModel(prompt string) e2e.Node {
	return e2e.Node{Class: "MeshyTextToModelNode", Inputs: map[string]any{
		"model": "latest", "prompt": prompt, "style": "realistic", "should_remesh": "false", "symmetry_mode": "auto", "pose_mode": "", "seed": 1, "ultra_mode": false,
	}}
}

func (o outliveTest) awaitUpload(t *testing.T) {
	t.Helper()
	e2e.Until(t, jobDeadline, "the node is uploading", func() bool { return o.service.HeldUploads() > 0 })
}

func (o outliveTest) awaitCharge(t *testing.T, prompt string) {
	t.Helper()
	e2e.Until(t, jobDeadline, "the job is charged", func() bool { return len(o.service.Charges(prompt)) > 0 })
}

// wantNoPurchase lets the held uploads finish.
func (o outliveTest) wantNoPurchase(t *testing.T, prompt string) {
	t.Helper()
	o.service.ReleaseUploads()
	time.Sleep(purchaseWindow)
	if charges := o.service.Charges(prompt); len(charges) > 0 {
		t.Errorf("%q was bought", prompt)
	}
}

// queueWatched queues a job with the user's key, and returns the socket that receives its events.
func queueWatched(t *testing.T, c *e2e.Client, graph e2e.Graph) (id string, socket *e2e.Socket) {
	t.Helper()
	socket, clientID := openSocket(t, c)
	id, key := newPromptID(), map[string]any{"api_key_comfy_org": comfyorgmock.KeyPrefix + c.User}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "prompt_id": id, "client_id": clientID, "extra_data": key}, nil)
	return id, socket
}

func stopJob(t *testing.T, c *e2e.Client, id string) {
	t.Helper()
	c.JSON(t, "POST", "/interrupt", map[string]any{"prompt_id": id}, nil)
}

func filesOfJob(t *testing.T, c *e2e.Client, id string) (names []string) {
	t.Helper()
	for _, f := range deliveredFiles(t, c) {
		if f.job == id {
			names = append(names, f.Filename)
		}
	}
	return names
}

func (o outliveTest) checkNextPerson(t *testing.T) {
	ann, bob := o.server.Client("user001"), o.server.Client("user002")
	o.service.Hold()
	o.service.HoldUploads()
	graph := animatedStill(comfyorgmock.Refused + " beside a model")
	graph[modelNode] = paidModel("a creature")
	failed := queuePaid(t, ann, newPromptID(), graph)
	o.awaitCharge(t, "a creature")
	o.service.ReleaseUploads()
	if result := awaitJob(t, ann, failed).Status.Result; result != "error" {
		t.Fatalf("the first job ended with %q", result)
	}

	o.service.HoldUploads()
	id, socket := queueWatched(t, bob, animatedStill("the second person's shot"))
	o.awaitUpload(t)
	o.service.Release()
	time.Sleep(pollWindow)
	o.service.ReleaseUploads()
	own, foreign := 0, 0
	for _, m := range socket.UntilEnd(t, id, jobDeadline) {
		switch {
		case bytes.Contains(m.Binary, []byte(modelNode)):
			foreign++
		case bytes.HasPrefix(m.Binary, []byte("\x00\x00\x00\x03\x00\x00\x00\x012Status: ")):
			own++
		}
	}
	if own == 0 || foreign > 0 {
		t.Errorf("the second person received %d texts of their own node, and %d of the first person's", own, foreign)
	}
	awaitSuccess(t, bob, id)
	if files := filesOfJob(t, bob, id); len(files) != 1 || !strings.HasSuffix(files[0], ".mp4") {
		t.Errorf("the second person's takes are %q, want one clip", files)
	}
}

func (o outliveTest) checkFailure(t *testing.T) {
	const prompt = "a clip beside a failure"
	ann := o.server.Client("user001")
	o.service.Hold()
	o.service.HoldUploads()
	graph := animatedStill(prompt)
	graph["3"] = e2e.PaidImage(comfyorgmock.ReplyEmpty)["1"] // It fails when it is released.
	graph["4"] = e2e.Node{Class: "PreviewImage", Inputs: map[string]any{"images": e2e.Link("3", 0)}}
	id := queuePaid(t, ann, newPromptID(), graph)
	o.awaitUpload(t)
	o.service.Release()
	if result := awaitJob(t, ann, id).Status.Result; result != "error" {
		t.Fatalf("the job ended with %q", result)
	}
	o.wantNoPurchase(t, prompt)
}

func (o outliveTest) checkStopDuringUpload(t *testing.T) {
	const prompt = "stopped while uploading"
	ann := o.server.Client("user001")
	o.service.HoldUploads()
	id := queuePaid(t, ann, newPromptID(), animatedStill(prompt))
	o.awaitUpload(t)
	stopJob(t, ann, id)
	awaitEmptyQueue(t, ann)
	o.wantNoPurchase(t, prompt)
}

func (o outliveTest) checkStopWhileWaiting(t *testing.T) {
	const prompt = "stopped while waiting"
	ann := o.server.Client("user001")
	o.service.Hold()
	id := queuePaid(t, ann, newPromptID(), e2e.PaidVideo(prompt))
	o.awaitCharge(t, prompt)
	stopJob(t, ann, id)
	awaitEmptyQueue(t, ann)
	o.worker(t) // The clip is still in progress.
}

func (o outliveTest) checkStopBesideSampler(t *testing.T) {
	const prompt = "stopped beside a sampler"
	ann := o.server.Client("user001")
	o.service.HoldUploads()
	graph := animatedStill(prompt)
	graph["5"] = e2e.Node{Class: "LingeringSampler", Inputs: map[string]any{"image": e2e.Link("1", 0)}}
	graph["6"] = e2e.Node{Class: "PreviewAny", Inputs: map[string]any{"source": e2e.Link("5", 0)}}
	id, socket := queueWatched(t, ann, graph)
	for _, node := range []string{"2", "5"} {
		for started := false; !started; {
			m, err := socket.Next(jobDeadline)
			if err != nil {
				t.Fatalf("waiting for node %s: %v", node, err)
			}
			started = m.Type == "executing" && m.Field("node") == node
		}
	}
	o.service.ReleaseUploads() // Only the sampler delays the purchase now.
	stopJob(t, ann, id)
	awaitEmptyQueue(t, ann)
	o.wantNoPurchase(t, prompt)
}

// runAfter returns the files of a job that the second person runs slowly, straight after the first person's.
func (o outliveTest) runAfter(t *testing.T, class string, end func(*testing.T, *e2e.Client, string)) (first string, files []string) {
	ann, bob := o.server.Client("user001"), o.server.Client("user002")
	first = mustSubmitJob(t, ann, e2e.Graph{"1": {Class: class, Inputs: map[string]any{}}}, "")
	end(t, ann, first)
	o.service.Hold()
	id := queuePaid(t, bob, newPromptID(), e2e.PaidImage("after "+class))
	o.awaitCharge(t, "after "+class)
	time.Sleep(purchaseWindow)
	o.service.Release()
	awaitSuccess(t, bob, id)
	return first, filesOfJob(t, bob, id)
}

func (o outliveTest) checkThread(t *testing.T) {
	first, files := o.runAfter(t, "LingeringThread", func(t *testing.T, c *e2e.Client, id string) { awaitSuccess(t, c, id) })
	if own := filesOfJob(t, o.server.Client("user001"), first); len(files) != 1 || len(own) != 1 {
		t.Errorf("the first person got %q and the second %q, want one file each", own, files)
	}
}

func (o outliveTest) checkStubbornTask(t *testing.T) {
	worker := o.worker(t)
	end := func(t *testing.T, c *e2e.Client, id string) {
		if operations.LeavesTasksRunning(worker.ComfyUI) {
			awaitSuccess(t, c, id)
			return
		}
		time.Sleep(pollWindow) // An earlier ComfyUI waits for the task itself, so the job seems to hang.
		stopJob(t, c, id)
	}
	if _, files := o.runAfter(t, "LingeringStubborn", end); len(files) != 1 {
		t.Errorf("the second person got %q, want one image", files)
	}
	if restarts := o.worker(t).Starts - worker.Starts; restarts != 1 {
		t.Errorf("ComfyUI was restarted %d times, want once", restarts)
	}
}

func (o outliveTest) checkModelReuse(t *testing.T) {
	const prompt, fileName, file = "an unchanged model", 0, 2 // the node's outputs
	ann := o.server.Client("user001")
	for i, step := range []struct{ output, charges int }{{file, 1}, {file, 1}, {fileName, 2}} { // The named file was in the first job's folder.
		graph := e2e.Graph{modelNode: paidModel(prompt)}
		graph["9"] = e2e.Node{Class: "SaveGLB", Inputs: map[string]any{"mesh": e2e.Link(modelNode, file), "filename_prefix": fmt.Sprint("saved", i)}}
		graph["8"] = e2e.Node{Class: "PreviewAny", Inputs: map[string]any{"source": e2e.Link(modelNode, step.output)}}
		id := queuePaid(t, ann, newPromptID(), graph)
		awaitSuccess(t, ann, id)
		files, charges := filesOfJob(t, ann, id), len(o.service.Charges(prompt))
		if saved := slices.ContainsFunc(files, func(name string) bool { return strings.HasPrefix(name, "saved") }); !saved || charges != step.charges {
			t.Errorf("job %d delivered %q after %d charges, want %d", i, files, charges, step.charges)
		}
	}
}
