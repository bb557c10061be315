package failures

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestExplain(t *testing.T) {
	for _, tc := range []struct {
		failure        *jobs.Failure
		reason, detail string
	}{
		{nil, "The job failed for an unknown reason.", ""},
		{&jobs.Failure{Type: "RuntimeError", Message: "shapes differ\n", NodeType: "VAEDecode"}, "The VAEDecode node reported an error.", "shapes differ"},
		{&jobs.Failure{Type: "torch.OutOfMemoryError", Message: "Allocation on device", NodeType: "KSampler"}, "The GPU ran out of memory.", "Allocation on device"},
		{&jobs.Failure{Type: "torch.OutOfMemoryError", Message: jobs.Because(jobs.WhyTooLarge, "")}, "The GPU ran out of memory, and no other", ""},
		{&jobs.Failure{Type: "worker_lost", Message: jobs.Because(jobs.WhyVanished)}, "The GPU machine stopped", "its machine is gone"},
		{&jobs.Failure{Type: "input_missing", Message: jobs.Because(jobs.WhyInputMissing, "a.mov")}, `The input file "a.mov" is not stored`, ""},
		{&jobs.Failure{Type: "invalid_prompt", Message: "Bad graph"}, "ComfyUI couldn't run this workflow.", "Bad graph"},
	} {
		if got := explain(tc.failure); !strings.HasPrefix(got.Reason, tc.reason) || got.Detail != tc.detail {
			t.Errorf("explain(%+v) = %+v, want %q and %q", tc.failure, got, tc.reason, tc.detail)
		}
	}
}
