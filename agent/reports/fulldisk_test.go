package reports

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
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

func TestOneFullServerHoldsTheQueueIfResultsNeedTwo(t *testing.T) {
	now := time.Now()
	server := func(name string, used int) Heard {
		return Heard{Report: Report{Member: cluster.Member{Name: name}, Space: &status.Space{Used: used, Keeper: true}}, At: now}
	}
	gpu := func(acks int, age time.Duration) Heard {
		raw, err := OfWorker(&Report{BlobAck: acks})
		received, ok := readOfWorker(peer.Who{}, raw, now)
		if err != nil || !ok {
			t.Fatalf("the report was not accepted: %v", err)
		}
		received.Workers = []status.Worker{{}}
		return Heard{Report: received, At: now.Add(-age)}
	}
	full, spare := server("mello", 90), server("spare", 10)
	for name, c := range map[string]struct {
		all  []Heard
		want string
	}{
		"one copy":                  {[]Heard{full, spare, gpu(1, 0)}, ""},
		"two copies":                {[]Heard{full, spare, gpu(2, 0)}, "mello"},
		"two others have room":      {[]Heard{full, spare, server("third", 10), gpu(2, 0)}, ""},
		"a single server with room": {[]Heard{spare, gpu(2, 0)}, ""},
		"the machine has stopped":   {[]Heard{full, spare, gpu(2, time.Minute)}, "mello"},
		"another machine is online": {[]Heard{full, spare, gpu(2, time.Minute), gpu(0, 0)}, ""},
	} {
		if got := FullDisks(c.all, now); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
