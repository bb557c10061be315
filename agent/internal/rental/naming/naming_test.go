package naming_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

const host = "comfyume-gpu-5d726c0a"

func TestANumberIsNotReusedOnTheSameDay(t *testing.T) {
	for _, c := range []struct {
		stage    operations.Stage
		instance string
		age      time.Duration
		name     string
		next     int
	}{
		{operations.StageRequested, "", 0, "GPU 2", 3},
		{operations.StageDeleting, "i", 48 * time.Hour, "GPU 2", 3},
		{operations.StageDeleted, "i", 8 * time.Hour, "GPU 2", 3},
		{operations.StageDeleted, "i", 15 * time.Hour, "GPU 2 (1 Jan, 00:00)", 2},
		{operations.StageDeleted, "", 0, "GPU 2 (1 Jan, 00:00)", 2}, // a refused order
	} {
		rows := []operations.Rented{{Name: host, Number: 2, Stage: c.stage, Instance: c.instance}, {Name: "adopted"}}
		names := naming.Names(rows, cluster.TimeZone{}.Or(time.UTC), c.age.Milliseconds())
		next := naming.NextNumber(rows, []cluster.WorkerID{"studio/0", host + "/0"}, c.age.Milliseconds())
		if len(names) != 1 || names[host] != c.name || next != c.next {
			t.Errorf("%+v: got %v, and %d next", c, names, next)
		}
	}
}

func TestMessagesUseTheName(t *testing.T) {
	for text, want := range map[string]string{
		"The rented machine " + host + " stopped.":       "GPU 3 stopped.",
		"machine comfyume-replica-5d726c0a-9f2c stopped": "GPU 3 stopped",
		"GPU " + host + "-1/0 is paused":                 "GPU 3 is paused",
		"Delete " + host + " in the console.":            "Delete GPU 3 (ID " + host + ") in the console.",
		"machine comfyume-gpu-00000000":                  "machine comfyume-gpu-00000000",
	} {
		if got := naming.Apply(map[string]string{host: "GPU 3"}, text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
