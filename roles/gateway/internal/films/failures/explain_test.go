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
		if got := explain(tc.failure, &jobs.Job{Classes: []string{"KSampler", "VAEDecode"}}, false); !strings.HasPrefix(got.Reason, tc.reason) || got.Detail != tc.detail {
			t.Errorf("explain(%+v) = %+v, want %q and %q", tc.failure, got, tc.reason, tc.detail)
		}
	}
}

// The command line runs as a system account, which doesn't say who typed the command.
func TestACancelFromTheCommandLineMayBeAnAssistants(t *testing.T) {
	job := &jobs.Job{State: jobs.Cancelled, Reason: jobs.Because(jobs.WhyCancelled, "local/root")}
	if got := explain(nil, job, false).Reason; got != "The job was cancelled by your instructor or an assistant." {
		t.Errorf("the participant is told %q", got)
	}
}

func TestAnOwnCancelNamesNoUsername(t *testing.T) {
	job := &jobs.Job{ID: jobs.ID{User: "user001"}, State: jobs.Cancelled, Reason: jobs.Because(jobs.WhyCancelled, "user001")}
	if got := explain(nil, job, false).Reason; got != "You cancelled this job." {
		t.Errorf("the participant is told %q", got)
	}
}

// The messages are those of ComfyUI's comfy_api_nodes.
func TestPaidFailuresNameTheirCauseAndNoGPU(t *testing.T) {
	job := &jobs.Job{APINodes: true, PaidOnly: true, Started: 1, Classes: []string{"Kling"}}
	for message, want := range map[string]string{
		"Unauthorized: Please login first to use this node.":                                    "didn't accept your API key",
		"Payment Required: Please add credits to your account to use this node.":                "too few credits",
		"Rate Limit Exceeded: The server returned 429 after all retry attempts.":                "too many jobs",
		"Gemini API blocked the request. Reason: PROHIBITED_CONTENT":                            "refused this prompt",
		`Task failed: {"data": {"task_status_msg": "Failure to pass the risk control system"}}`: "refused this prompt",
		"The generated image was flagged for content policy violation.":                         "refused this prompt",
		"Image width must be at least 300px":                                                    "The Kling node reported an error",
	} {
		got := explain(&jobs.Failure{Message: jobs.Because(jobs.WhySays, "cpu", jobs.Said(message)), NodeType: "Kling"}, job, false)
		if !strings.Contains(got.Reason, want) || strings.Contains(got.Reason+got.Detail, "GPU") || got.KeyRejected != strings.Contains(want, "key") {
			t.Errorf("%q is explained as %+v, want %q", message, got, want)
		}
	}
	vanished := jobs.Because(jobs.WhyVanished)
	for _, f := range []*jobs.Failure{{Type: "worker_lost", Message: vanished}, {Type: "not_retried", Message: jobs.Because(jobs.WhyNoRerun, vanished)}} {
		if got := explain(f, job, true); !strings.Contains(got.Reason, "may have been charged") || strings.Contains(got.Reason+got.Detail, "GPU") {
			t.Errorf("a lost machine is explained as %+v", got)
		}
	}
}
