package jobs_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestStageLabelContainsNothingAWorkerChose(t *testing.T) {
	for stage, want := range map[jobs.Stage]string{
		{}:                               "",
		{Activity: "Visit example.com"}:  "",
		{Activity: jobs.ActivityLoading}: "Loading models",
		{Activity: jobs.ActivityDecoding, Pass: 1, Passes: 2}:    "Decoding",
		{Activity: jobs.ActivitySampling, Pass: 1, Passes: 1}:    "Sampling",
		{Activity: jobs.ActivitySampling, Pass: 1, Passes: 2}:    "Sampling, pass 1 of 2",
		{Activity: jobs.ActivitySampling, Pass: 3, Passes: 2}:    "Sampling",
		{Activity: jobs.ActivitySampling, Pass: -1, Passes: 2}:   "Sampling",
		{Activity: jobs.ActivitySampling, Pass: 1, Passes: 1000}: "Sampling",
	} {
		if got := stage.Label(); got != want {
			t.Errorf("%+v: got %q, want %q", stage, got, want)
		}
	}
}

func TestSanitizedProgressIsWithinLimits(t *testing.T) {
	for claimed, want := range map[jobs.Progress]jobs.Progress{
		{Percent: 40, Step: 3, Steps: 20}:   {Percent: 40, Step: 3, Steps: 20},
		{Percent: 100, Step: 21, Steps: 20}: {Percent: 99},
		{Percent: -5, Step: -1, Steps: 20}:  {},
		{Step: 1, Steps: 1 << 30}:           {},
	} {
		if got := claimed.Sanitized(); got != want {
			t.Errorf("%+v: got %+v, want %+v", claimed, got, want)
		}
	}
}
