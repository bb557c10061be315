package gputime_test

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/gputime"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestEarlierGPUTypesSurviveLaterRehearsals(t *testing.T) {
	var timings []operations.Timing
	for _, timing := range []operations.Timing{
		{Template: "video", Version: "1", Device: "L40S", Began: 1, Millis: 999_000},
		{Template: "image", Version: "old", Device: "L40S", Began: 1, Millis: 50_000},
		{
			Template: "video", Version: "1", Device: "L40S", Began: 2, Millis: 307_000, Price: jobs.Price{Hour: 1_800_000, Currency: "USD"},
			Phases: jobs.Phases{Loading: 249_000, TextEncoding: 40_000, Sampling: 15_000, Decoding: 3000}, FastKernels: operations.FastKernelsOff, VolumeSpeed: 15e7,
		},
		{Template: "image", Version: "new", Device: "H100", Type: "1H100", Began: 3, Millis: 9000, VolumeSpeed: 1e9},
		{Template: "video", Version: "1", Device: "H100", Type: "1H100", Began: 3, Millis: 60_000, FastKernels: operations.FastKernelsOn},
	} {
		timings = operations.WithTiming(timings, timing)
	}
	want := []status.GPUTypeTimes{
		{Device: "H100", Type: "1H100", Rehearsed: 3, FastKernels: "on", VolumeSpeed: 1e9, Takes: []status.TakeTime{
			{Template: "image", Version: "new", FirstMillis: 9000}, {Template: "video", Version: "1", FirstMillis: 60_000},
		}},
		{Device: "L40S", Rehearsed: 2, FastKernels: "off", VolumeSpeed: 15e7, Takes: []status.TakeTime{
			{Template: "video", Version: "1", FirstMillis: 307_000, WarmMillis: 18_000, FirstCost: 153_500, WarmCost: 9000, Currency: "USD"},
		}},
	}
	if got := gputime.PerTake(timings); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}

	for i := range operations.MaxTimings {
		timings = operations.WithTiming(timings, operations.Timing{Template: "video", Version: "1", Device: strconv.Itoa(i)})
	}
	if len(timings) != operations.MaxTimings || timings[0].Device != "0" {
		t.Errorf("kept %d timings, beginning with %+v", len(timings), timings[0])
	}
}

func TestVeryFastTakeHasAKnownCost(t *testing.T) {
	take := gputime.PerTake([]operations.Timing{{Millis: 5, SecondMillis: 1, Price: jobs.Price{Hour: 700_000, Currency: "EUR"}}})[0].Takes[0]
	if take.FirstCost != 1 || take.WarmCost != 1 {
		t.Errorf("got %+v, want the smallest cost for both takes", take)
	}
}
