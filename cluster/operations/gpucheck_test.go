package operations_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestMachineFailsOnlyIfEveryGPUCheckFails(t *testing.T) {
	failed := operations.GPUCheck{State: operations.GPUCheckFailed, Cause: "no kernel"}
	for name, c := range map[string]struct {
		checks []operations.GPUCheck
		want   bool
	}{
		"no checks":     {nil, false},
		"all failed":    {[]operations.GPUCheck{failed, failed}, true},
		"one pending":   {[]operations.GPUCheck{failed, {State: operations.GPUCheckPending}}, false},
		"one passed":    {[]operations.GPUCheck{failed, {State: operations.GPUCheckPassed}}, false},
		"unknown state": {[]operations.GPUCheck{{State: "skipped"}}, false},
	} {
		if _, got := (operations.Report{GPUChecks: c.checks}).Bounded().FailedGPUCheck(); got != c.want {
			t.Errorf("%s: failed = %v, want %v", name, got, c.want)
		}
	}
}

func TestGPUChecksAreBounded(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	check := operations.GPUCheck{Cause: long, Lines: append(slices.Repeat([]string{long}, 100), "the last line")}
	got := operations.Report{GPUChecks: slices.Repeat([]operations.GPUCheck{check}, 1000)}.Bounded().GPUChecks
	lines := got[0].Lines
	if len(got) != 64 || len(got[0].Cause) > 410 || len(lines) != operations.MaxLines || len(lines[0]) > 250 || lines[len(lines)-1] != "the last line" {
		t.Errorf("got %d checks, a cause of %d bytes and the lines %.300q", len(got), len(got[0].Cause), lines)
	}
}

func TestOnlyKnownKernelStatesAreAccepted(t *testing.T) {
	for sent, want := range map[operations.FastKernels]operations.FastKernels{"on": "on", "off": "off", "": "", "a prompt": ""} {
		got := operations.Report{GPUChecks: []operations.GPUCheck{{FastKernels: sent}}}.Bounded().GPUChecks[0].FastKernels
		if got != want {
			t.Errorf("%q became %q, want %q", sent, got, want)
		}
	}
}
