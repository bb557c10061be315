//go:build real && e2e

package e2e_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/comfyorgmock"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

func TestRealPaidJobNeedsNoGPU(t *testing.T) {
	const key = comfyorgmock.KeyPrefix + "ann"
	service := comfyorgmock.Start(t)
	account, hall := rented.NewAccount(t), e2e.Hall(t)
	s := rentingShop{account, t, e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Env: account.Env})}
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "cpu", Args: e2e.PaidComfyUIArgs(t, service.URL)})
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: []string{"--comfyui-url=sketch"}})
	ann, bob := s.server.Client("user001"), s.server.Client("user002")

	var view status.View
	until := func(what string, cond func() bool) {
		t.Helper()
		e2e.Until(t, 3*time.Minute, what, func() bool {
			out, _ := s.command("status|--json").Output() // It exits with 3 while something needs attention.
			view = status.View{}
			return json.Unmarshal(out, &view) == nil && cond()
		})
	}
	gpuIsBusy := func() bool {
		return slices.ContainsFunc(view.Queue, func(j status.Job) bool { return j.Worker == "gpu/0" && j.State == jobs.Running })
	}
	runPaid := func(prompt string) {
		t.Helper()
		var accepted struct {
			ID string `json:"prompt_id"`
		}
		ann.JSON(t, "POST", "/prompt", map[string]any{"extra_data": map[string]any{"api_key_comfy_org": key}, "prompt": e2e.Graph{
			"1": e2e.PaidImage(prompt)["1"],
			"2": {Class: "ImageScale", Inputs: map[string]any{"image": e2e.Link("1", 0), "upscale_method": "area", "width": 32, "height": 32, "crop": "disabled"}},
			"9": {Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link("2", 0), "filename_prefix": "paid"}},
		}}, &accepted)
		until("the paid job has ended", func() bool { return len(view.Recent) > 0 && view.Recent[0].Prompt == accepted.ID })
		if j := view.Recent[0]; j.State != jobs.Done || j.Worker != "cpu/0" || j.GPU != 0 {
			t.Fatalf("got %+v, want it done on cpu/0 without GPU time", j)
		}
		var history map[string]e2e.Entry
		ann.JSON(t, "GET", "/history/"+accepted.ID, nil, &history)
		c := service.Charges(prompt)[0].Colour
		if err := e2e.Uniform(ann.Fetch(t, history[accepted.ID], "9"), int(c.R)<<16|int(c.G)<<8|int(c.B), 32); err != nil {
			t.Error(err)
		}
		if all := s.Instances(); len(all) > 0 {
			t.Fatalf("rented %+v", all)
		}
	}

	until("both count as GPUs, although one runs with --cpu", func() bool {
		var classes map[string]json.RawMessage
		_, _, raw, _ := ann.Do("GET", "/object_info", nil)
		return len(view.Workers) == 2 && json.Unmarshal(raw, &classes) == nil && classes["GeminiImageNode"] != nil && classes["SketchSlow"] != nil
	})
	s.run("worker|paid-only|cpu/0", 0, "Comfy.org keys")
	s.run("worker|ls", 0, "cpu/0 (paid services only)")
	s.run("node|show|cpu", 0, "cpu/0")
	var slow struct {
		ID string `json:"prompt_id"`
	}
	bob.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0, 16, 600, 600)}, &slow)
	until("the only GPU is busy", func() bool { return len(view.Workers) == 1 && gpuIsBusy() })
	s.run("rent|on|--budget=5 EUR|--max=2|--types=1H100.80S.30V", 0)
	runPaid("a lighthouse")
	if !gpuIsBusy() {
		t.Error("the GPU's job did not keep running")
	}

	bob.JSON(t, "POST", "/interrupt", map[string]any{"prompt_id": slow.ID}, nil)
	until("the queue is empty", func() bool { return len(view.Queue) == 0 })
	s.run("node|drain|gpu", 0) // From here on, any job that needs a GPU rents one.
	runPaid("a harbour")
	if n := len(service.Ledger()); n != 2 {
		t.Errorf("the service charged %d times, want 2", n)
	}

	// Renting was working all along: an ordinary job rents a machine, although cpu/0 has its nodes.
	bob.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0, 16, "local")}, nil)
	until("a machine is rented", func() bool { return len(s.Instances()) == 1 })
	if len(view.Queue) != 1 || view.Queue[0].State != jobs.Pending {
		t.Errorf("the ordinary job is not waiting: %+v", view.Queue)
	}
}
