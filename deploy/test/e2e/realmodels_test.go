//go:build real

package e2e_test

import (
	"bytes"
	"fmt"
	"os/user"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// A model that is on no machine is fetched, and real ComfyUIs make the right pixels with it.
func TestModelsInARealComfyUI(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	o := newOrigin(t, weightstest.Upscaler(0x10))
	s := newModelShop(t, o)
	me, err := user.Current() // others cannot read the folders of a test
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"verda-1", "verda-2", "verda-3"} {
		s.gpu(t, name, "--comfyui-dir", dir, "--comfyui-args=--cpu", "--comfyui-user="+me.Username, "--comfyui-port", fmt.Sprint(18300+10*i))
	}
	awaitIdleGPUs(t, s.Agent, 3)
	gives := func(c *e2e.Client, model string, rgb int) {
		t.Helper()
		entry, _ := run(t, c, upscale(model), "tab")
		raw := c.Fetch(t, entry, "9")
		if err := e2e.Uniform(raw, rgb, 64); err != nil || bytes.Contains(raw, []byte("gw-files")) {
			t.Errorf("%s: %v", model, err)
		}
	}
	refused := func(c *e2e.Client, model string) {
		t.Helper()
		_, _, info, _ := c.Do("GET", "/object_info", nil)
		if code, _, said, _ := c.Do("POST", "/prompt", map[string]any{"prompt": upscale(model)}); code != 400 || bytes.Contains(info, []byte(model)) {
			t.Errorf("%s is offered, or answered with %d %s", model, code, said)
		}
	}
	ann, bob := s.Client("user001"), s.Client("user002")
	e2e.Until(t, time.Minute, "the gateway knows the GPUs' nodes", func() bool { // Until then, it leaves validation to them.
		_, _, info, _ := ann.Do("GET", "/object_info", nil)
		return bytes.Contains(info, []byte("UpscaleModelLoader"))
	})
	refused(ann, "tint.safetensors")
	o.shut.Store(true)
	does(t, s.Agent, "model", "fetch", "tint", "--no-wait")
	for range 20 {
		bob.JSON(t, "POST", "/prompt", map[string]any{"prompt": upscale("tint.safetensors")}, nil)
	}
	run(t, ann, e2e.Inverted(1, 32, "meanwhile"), "tab")
	s.says(t, "waiting for the model tint.safetensors", "queue", "ls")
	o.shut.Store(false)
	gives(bob, "tint.safetensors", 0x305070)
	s.says(t, "verda-1, verda-2, verda-3: verified", "model", "ls")

	bringModel(t, ann, "mine.safetensors", weightstest.Upscaler(0x20))
	began := time.Now()
	gives(ann, "mine.safetensors", 0x406080)
	took := time.Since(began)
	refused(bob, "mine.safetensors")
	bringModel(t, bob, "mine.safetensors", weightstest.Upscaler(0x30))
	gives(bob, "mine.safetensors", 0x507090)
	for range 3 {
		gives(ann, "mine.safetensors", 0x406080)
	}
	// Somebody trains on, and brings other weights under the old name.
	ann.JSON(t, "POST", "/workshop/models/remove", map[string]string{"folder": "upscale_models", "name": "mine.safetensors"}, nil)
	bringModel(t, ann, "mine.safetensors", weightstest.Upscaler(0x40))
	for range 3 {
		gives(ann, "mine.safetensors", 0x6080a0)
	}
	s.says(t, `"failed":0,"cancelled":0`, "status", "--json")
	fmt.Printf("models real machines=3 bytes=%d origin_sent=%d own_upload_to_picture_ms=%d\n", len(weightstest.Upscaler(0)), o.sent.Load(), took.Milliseconds())
}

// A workflow saved on Windows loads the model in its subfolder, not the other one of that file name.
func TestWindowsModelPathInARealComfyUI(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	s := newModelShop(t, newOrigin(t, weightstest.Upscaler(0x10)))
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	models := t.TempDir()
	write(t, models, map[string]string{
		"upscale_models/Film/warm.safetensors": string(weightstest.Upscaler(0x20)),
		"upscale_models/warm.safetensors":      string(weightstest.Upscaler(0x30)),
	})
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: s.hall, Name: "verda-1", Args: []string{
		"--models-dir", models, "--comfyui-dir", dir, "--comfyui-args=--cpu", "--comfyui-user=" + me.Username, "--comfyui-port=18340",
	}})
	awaitIdleGPUs(t, s.Agent, 1)
	ann := s.Client("user001")
	for model, rgb := range map[string]int{`Film\warm.safetensors`: 0x406080, "warm.safetensors": 0x507090} {
		entry, _ := run(t, ann, upscale(model), "tab")
		if err := e2e.Uniform(ann.Fetch(t, entry, "9"), rgb, 64); err != nil {
			t.Errorf("%s: %v", model, err)
		}
	}
}
