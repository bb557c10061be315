package gateway_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

func TestFormSaysWhichSizesMayRunOutOfMemory(t *testing.T) {
	w := openDesk(t, nil)
	width := func(pixels int) string { return fmt.Sprintf(`[{"node":"1","widget":"width","value":"%d"}]`, pixels) }
	queue := func(pixels int) string {
		const prompt = `{"prompt_id":"p%[1]d","prompt":{"1":{"class_type":"Paint","inputs":{"width":%[1]d,"height":64,"zoom":1}},
			"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}}`
		w.post(bob, "/prompt", fmt.Sprintf(prompt, pixels)).want(t, 200)
		return fmt.Sprint("p", pixels)
	}
	fail := func(pixels int, exception string) {
		s := w.assign(bob, queue(pixels)).begin()
		s.end(jobs.Failed, "{}", events.ExecutionError(events.ExecutionErrorData{ExceptionType: exception}), &jobs.Failure{Type: exception})
	}
	take := w.finish(queue(64))
	expect := func(when string, want map[int]string) {
		t.Helper()
		for pixels, risk := range want {
			var form struct{ Estimate struct{ Memory string } }
			w.get(bob, "/workshop/new?take="+take.ID+"&values="+url.QueryEscape(width(pixels))).want(t, 200).json(t, &form)
			if form.Estimate.Memory != risk {
				t.Errorf("%s, a width of %d is %q, want %q", when, pixels, form.Estimate.Memory, risk)
			}
		}
	}
	expect("at first", map[int]string{32: "", 64: "", 128: "untested"})
	fail(128, "ValueError")
	fail(256, "torch.OutOfMemoryError")
	expect("after failures", map[int]string{64: "", 128: "untested", 256: "exceeded", 512: "exceeded"})
	w.finish(queue(320))
	expect("after a larger take", map[int]string{128: "", 256: "", 512: "untested"})
}
