package failures

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestExplain(t *testing.T) {
	remote := func(r jobs.Reason) jobs.Reason { return jobs.Because(jobs.WhySays, "mello", r) }
	for _, tc := range []struct {
		failure        *jobs.Failure
		reason, detail string
	}{
		{nil, "The job failed for an unknown reason.", ""},
		{&jobs.Failure{Type: "RuntimeError", Message: "shapes differ\n", NodeType: "VAEDecode"}, "The VAEDecode node reported an error.", "shapes differ"},
		{&jobs.Failure{Type: "torch.OutOfMemoryError", Message: "Allocation on device", NodeType: "KSampler"}, "The GPU ran out of memory.", "Allocation on device"},
		{&jobs.Failure{Type: "torch.OutOfMemoryError", Message: jobs.Because(jobs.WhyTooLarge, "")}, "The GPU ran out of memory, and no other", ""},
		{&jobs.Failure{Type: "worker_lost", Message: jobs.Because(jobs.WhyVanished)}, "The GPU machine stopped", "the GPU machine went offline"},
		{&jobs.Failure{Type: "input_missing", Message: jobs.Because(jobs.WhyInputMissing, "a.mov")}, `The input file "a.mov" is no longer available`, ""},
		{&jobs.Failure{Type: "invalid_prompt", Message: "Bad graph"}, "ComfyUI couldn't run this workflow.", "Bad graph"},

		// From a machine that has only the gpu role.
		{&jobs.Failure{Message: remote("shapes differ"), NodeType: "VAEDecode"}, "The VAEDecode node reported an error.", "The GPU machine says: shapes differ"},
		{&jobs.Failure{Message: remote("shapes differ"), NodeType: "advice to run a command"}, "ComfyUI couldn't run", "The GPU machine says: shapes differ"},
		{&jobs.Failure{Type: "torch.OutOfMemoryError", Message: remote("Allocation")}, "The GPU ran out of memory.", "The GPU machine says: Allocation"},
		{&jobs.Failure{Message: remote(jobs.Because(jobs.WhyInputMissing, "a.mov"))}, `The GPU machine says: The input file "a.mov"`, ""},
		{
			&jobs.Failure{Type: "worker_lost", Message: jobs.Because(jobs.WhyThrice, remote(jobs.Because(jobs.WhyForgotten)))},
			"The GPU machine stopped", "Failed after three attempts. Last error: The GPU machine says: ComfyUI lost track of this job",
		},
	} {
		if got := explain(tc.failure, []string{"KSampler", "VAEDecode"}); !strings.HasPrefix(got.Reason, tc.reason) || got.Detail != tc.detail {
			t.Errorf("explain(%+v) = %+v, want %q and %q", tc.failure, got, tc.reason, tc.detail)
		}
	}
}
