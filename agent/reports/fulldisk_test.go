package reports

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestOneServerWithRoomKeepsTheQueueRunning(t *testing.T) {
	now := time.Now()
	machine := func(name string, used int, stores bool, age time.Duration) Heard {
		return Heard{Report: Report{Member: cluster.Member{Name: name}, Space: &status.Space{Used: used, Keeper: stores}}, At: now.Add(-age)}
	}
	full := machine("mello", 90, true, 0)
	for name, c := range map[string]struct {
		other Heard
		want  string
	}{
		"another has room":     {machine("spare", 89, true, 0), ""},
		"both are full":        {machine("spare", 97, true, 0), "mello and spare"},
		"the other is offline": {machine("spare", 10, true, time.Minute), "mello"},
		"a GPU has room":       {machine("rented", 10, false, 0), "mello"},
	} {
		if got := FullDisks([]Heard{full, c.other}, now); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
