package gateway_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
)

func TestViewWaitsForAPoster(t *testing.T) {
	t.Parallel()
	var stoppedAt atomic.Pointer[time.Time]
	w := open(t, options{visited: true, now: func() time.Time {
		if at := stoppedAt.Load(); at != nil {
			return *at
		}
		return time.Now()
	}})
	w.submit(ann, "tab", "p")
	w.assign(ann, "p").begin()
	out := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: "a.mp4", Ref: w.put([]byte("video")), Size: 5}
	store := func() {
		w.do(&files.PutOutputs{User: ann, Prompt: "p", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{out}})
	}
	store()
	const address = "/view?filename=a.mp4&poster=1"
	w.get(ann, address).want(t, 404)
	w.get(bob, address+"&wait=1").want(t, 404)
	if got := w.get(ann, address+"&wait=1").want(t, 204).header.Get("Cache-Control"); got != "no-store" {
		t.Errorf("a missing poster has Cache-Control %q", got)
	}

	now := time.Now()
	stoppedAt.Store(&now) // The wait cannot expire, however late the poster is stored.
	out.Proxies.Poster = w.put([]byte("poster"))
	defer time.AfterFunc(50*time.Millisecond, store).Stop()
	if got := w.get(ann, address+"&wait=1").want(t, 200); string(got.body) != "poster" {
		t.Errorf("the poster is %q", got.body)
	}
}
