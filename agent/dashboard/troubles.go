package dashboard

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// verbTroubles asks a gateway for the requests that it answered with a status
// >= 400: they are in its memory only.
const verbTroubles peer.Verb = "troubles"

// search is for a person, or for an error id that a dialog showed.
type search struct {
	User cluster.User `cbor:"1,keyasint"`
	ID   string       `cbor:"2,keyasint"` // its beginning, "" = not searched for
}

// searchOf reads what somebody typed.
func searchOf(word string) (s search, err error) {
	word = strings.TrimPrefix(strings.TrimPrefix(strings.TrimSpace(word), "Error id "), "Error ID ")
	if s.User = cluster.User(word); len(word) >= status.MinPrefix {
		s.ID = word
	}
	if word == "" || len(word) > 64 {
		return s, cluster.Errorf(cluster.Invalid, "enter a username, or the error ID shown in the error dialog")
	}
	return s, nil
}

// ServeTroubles answers other core nodes.
func ServeTroubles(s *peer.Server, here func() *gateway.Gateway) {
	peer.Handle(s, verbTroubles, peer.CoreOnly, func(_ context.Context, _ peer.Who, in search) ([]status.Request, error) {
		if g := here(); g != nil {
			return g.ProblemsOf(in.User, in.ID), nil
		}
		return nil, nil
	})
}

// askWithin is how long a gateway may take to say what it refused: the page asks
// once a second.
const askWithin = time.Second

// Troubles is what went wrong for a person, or behind an error id: their last
// requests that were refused or failed, at every gateway, and their last jobs.
func (v *Core) Troubles(ctx context.Context, word string) (status.Troubles, error) {
	q, err := searchOf(word)
	if err != nil {
		return status.Troubles{}, err
	}
	q.User = v.username(q.User)
	out := status.Troubles{Of: word}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range append(v.Node.Gateways(), v.Node.Self.ID) {
		wg.Go(func() {
			var found []status.Request
			err := v.Node.Client.Call(ctx, id, verbTroubles, q, &found)
			mu.Lock()
			defer mu.Unlock()
			name := v.name(id)
			if err != nil {
				out.Silent = append(out.Silent, name)
			}
			for _, p := range found {
				p.Node = name
				out.Requests = append(out.Requests, p)
			}
		})
	}
	wg.Wait()
	slices.SortStableFunc(out.Requests, func(x, y status.Request) int { return int(y.At - x.At) })
	out.Requests = out.Requests[:min(status.MaxTroubles, len(out.Requests))]
	known := false
	v.Node.Core.Machine.People(func(t *people.Table) { _, known = t.Person(q.User) })
	v.Node.Core.Machine.Jobs(func(t *jobs.Table) { out.Jobs = jobsOf(t, q, known) })
	if !known && len(out.Requests)+len(out.Jobs)+len(out.Silent) == 0 {
		return out, cluster.Errorf(cluster.NotFound, "there is no user %q, and no recent request or job with that error ID", word)
	}
	return out, nil
}

// jobsOf are a person's last jobs, open ones first, or those whose id begins so.
func jobsOf(t *jobs.Table, q search, known bool) (out []status.Job) {
	add := func(j *jobs.Job) bool {
		if known && j.ID.User == q.User || q.ID != "" && strings.HasPrefix(j.ID.Prompt, q.ID) {
			out = append(out, Row(j))
		}
		return true
	}
	if known {
		for _, j := range t.Open(q.User) {
			add(&j)
		}
		slices.Reverse(out)
		for _, j := range t.Recent(status.MaxTroubles, func(j *jobs.Job) bool { return j.ID.User == q.User }) {
			add(&j)
		}
	} else if q.ID != "" {
		t.Rows(add)
	}
	return out[:min(status.MaxTroubles, len(out))]
}

// Troubles refuses: a machine that runs participants' code must not see them.
func (g *GPUOnly) Troubles(context.Context, string) (status.Troubles, error) {
	return status.Troubles{}, cluster.Errorf(cluster.Forbidden, "%s", g.readOnly(g.View()))
}

// jobCure says what to do about a failed job, by the type of its failure.
func jobCure(f *jobs.Failure) cure.Cure {
	if f.OutOfMemory() {
		return cure.SmallerJob
	}
	if f.Message.Unquote().Is(jobs.WhyInputTooLarge) {
		return cure.RaiseUploadMax
	}
	if jobview.SignInRejected(f) {
		return cure.RejectedKey
	}
	switch f.Type {
	case "worker_lost":
		return cure.LostWorker
	case "out_of_system_memory":
		return cure.MoreRAM
	case "gpu_error":
		return cure.GPUError
	case "model_permissions":
		return cure.ModelPermissions
	case "odd_frame_size":
		return cure.EvenSize
	case "nan_values":
		return cure.NaNValues
	case "not_retried":
		return cure.PaidService
	case "input_missing", "input_refused":
		return cure.UploadAgain
	case "no_space":
		return cure.FreeKeepers
	case "gpu_disk_full":
		return cure.GPUDisk
	case "comfyui_too_old":
		return cure.UpgradeComfyUI
	case "invalid_prompt", "prompt_refused", "prompt_outputs_failed_validation", "missing_node_type":
		return cure.CompareNodes
	}
	return cure.NodeSays
}
