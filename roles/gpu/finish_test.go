package gpu_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu"
)

func TestOnlyAJobWithResultFramesWaitsForDistantGateways(t *testing.T) {
	onEachBackend(t, func(t *testing.T, be backend) {
		for graph, want := range map[string]bool{thing: false, `{"1":{"class_type":"SaveImageWebsocket","inputs":{}}}`: true} {
			var waited atomic.Bool
			configure := func(_ *virtualComfyUI, cfg *gpu.Config) { cfg.FlushAll = func(context.Context) { waited.Store(true) } }
			withVirtualComfyUI(t, be, configure, func(c *virtualComfyUI, b *bench) {
				job := b.submit("p-1", graph, nil)
				prompt := <-c.prompts
				synctest.Wait()
				c.frame(events.NewPreview(events.FormatJPEG, []byte("image")))
				c.frame(events.NewText("1", "width: 512, height: 512"))
				c.finish(prompt, sayPicture, saySuccess, sayOver)
				if b.ends(job); waited.Load() != want {
					b.t.Errorf("%s: waited = %v, want %v", graph, waited.Load(), want)
				}
			})
		}
	})
}
