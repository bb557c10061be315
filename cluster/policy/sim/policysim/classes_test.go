package main

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/policy"
)

func TestDerivedBoundsMeetTheGoals(t *testing.T) {
	if err := checkGoals(policy.Bounds{}); err != nil {
		t.Error(err)
	}
}

func TestFixedBoundsMissTheGoals(t *testing.T) {
	for b, want := range map[policy.Bounds]string{
		policy.NarrowBounds(): "two models: 50.5 jobs an hour, want 59 or more\none GPU, four models: 44.4 jobs",
		{Ahead: 5 * time.Minute, Deferred: 10 * time.Minute, Guard: 30 * time.Minute}: "median wait for images 323 s",
	} {
		if err := checkGoals(b); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("bounds %v: got %v, want %q", b, err, want)
		}
	}
}
