package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// timeJob queues a job and makes every call that a worker makes for it, up to a poster after its end.
// It returns how long that took, and the result.
func timeJob(t *testing.T, server, gpu *testNode, prompt string) (time.Duration, cluster.Ref) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", prompt, err)
		}
	}
	ctx, work, began := t.Context(), gpu.Work(), time.Now()
	check(server.submit(prompt))
	a, err := work.Claim(ctx, jobs.Claim{Worker: cluster.WorkerID(gpu.name + "/0"), Node: gpu.Self.ID})
	check(err)
	depot := &copies.Depot{Client: gpu.Client, Local: gpu.Blobs, Holders: gpu.Holders}
	store := func(what string) cluster.Ref {
		ref, _, err := gpu.Blobs.Put(ctx, strings.NewReader(prompt+what), -1)
		check(err)
		check(depot.Keep(ctx, a.Lease, ref))
		return ref
	}
	_, err = work.Started(ctx, a.Lease)
	check(err)
	result := files.NewOutput{Item: "1", Area: files.Output, Name: prompt + ".mov", Ref: store(""), Size: int64(len(prompt))}
	_, _, err = work.Outputs(ctx, a.Lease, []files.NewOutput{result})
	check(err)
	check(work.GpuDone(ctx, a.Lease))
	if _, ok := depot.Kept(ctx, a.Lease, result.Ref); !ok {
		t.Fatalf("%s: the result is missing", prompt)
	}
	entry := store("history")
	gpu.Links.Flush(ctx)
	check(work.Finish(ctx, jobs.Finish{Lease: a.Lease, State: jobs.Done, History: entry, Outputs: 1}))
	result.Proxies.Poster = store("poster")
	_, _, err = work.Outputs(ctx, a.Lease, []files.NewOutput{result})
	check(err)
	return time.Since(began), result.Ref
}

func TestDistantOrSleepingMacDelaysNoJobAndGetsEveryResult(t *testing.T) {
	for _, roles := range []string{"queue,backup", "queue,gateway"} {
		t.Run(roles, func(t *testing.T) {
			inVirtualTime(t, func(s *shop) {
				t := s.t
				s.start("server", "queue,gateway")
				server, gpu := s.settled(1, 1), s.start("verda", "gpu")
				s.until("the GPU machine to learn the data format", 20*time.Second, gpu.AcceptsLateProxies)
				alone, first := timeJob(t, server, gpu, "alone")

				mac := s.start("mac", roles, func(c *config.Config) { c.Vote = consensus.VoteNever })
				s.fabric.Distance("id-mac", 145*time.Millisecond)
				s.settled(1, 2)
				time.Sleep(10 * time.Second)
				connected, second := timeJob(t, server, gpu, "connected")
				s.fabric.Isolate("id-mac")
				asleep, third := timeJob(t, server, gpu, "asleep")
				t.Logf("a job takes %s alone, %s with the Mac connected and %s with it asleep", alone, connected, asleep)
				if added := max(connected, asleep) - alone; added >= 100*time.Millisecond {
					t.Errorf("the Mac adds %s to a job", added)
				}

				s.fabric.HealAll()
				for _, ref := range []cluster.Ref{first, second, third} {
					s.until("the Mac to have a second copy", time.Minute, func() bool { _, ok := mac.Blobs.Has(t.Context(), ref); return ok })
				}
			})
		})
	}
}
