package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/handback"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

// failover is a server and its standby. The test decides what the usual address answers.
type failover struct {
	*shop
	server, standby *testNode
	handBack        *handback.Service
	presence        atomic.Int64
}

func newFailover(s *shop) *failover {
	f := &failover{shop: s}
	f.startServer("queue,gateway")
	s.settled(1, 1)
	f.startStandby()
	s.settled(1, 2)
	time.Sleep(5 * time.Second)
	return f
}

func (f *failover) Check(_ context.Context, address string) (publicaddress.Presence, string) {
	return publicaddress.Presence(f.presence.Load()), "asked " + address
}

func (f *failover) answer(p publicaddress.Presence) { f.presence.Store(int64(p)) }

func (f *failover) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *failover) startServer(roles string) {
	f.address = "https://comfy.test"
	f.server = f.start("mello", roles)
	f.address = ""
}

func (f *failover) startStandby() {
	f.standby = f.start("mac", "queue,gateway", func(c *config.Config) { c.Vote, c.GatewayListen = consensus.VoteNever, "127.0.0.1:0" })
	f.handBack = handback.New(&f.standby.cfg, f.standby.Node, f)
	f.standby.stack.Run("hand-back", f.handBack.Run)
}

// takeover calls the dashboard's route on the standby, once it has missed the leader.
func (f *failover) takeover(method string) (out admin.Forecast) {
	time.Sleep(15 * time.Second)
	api := admin.New(&f.standby.cfg, f.standby.Node, nil)
	api.Address = f
	w := httptest.NewRecorder()
	api.Room()[method+" /api/takeover"](w, httptest.NewRequestWithContext(cluster.ActedBy(f.t.Context(), "admin"), method, "/api/takeover", http.NoBody))
	f.must(json.Unmarshal(w.Body.Bytes(), &out))
	return out
}

func (f *failover) loseServer() {
	f.server.kill()
	f.answer(publicaddress.Absent)
	if f.takeover("POST"); !f.standby.TakenOver() {
		f.t.Fatalf("could not take over: %+v", f.takeover("GET"))
	}
}

func (f *failover) request(in handback.Request) {
	f.t.Helper()
	_, err := f.handBack.Submit(cluster.ActedBy(f.t.Context(), "admin"), in)
	f.must(err)
}

// wantHeld checks that the standby is still the only voter after a while, and why.
func (f *failover) wantHeld(why string) {
	f.t.Helper()
	time.Sleep(25 * time.Second)
	got, err := f.handBack.Status(f.t.Context())
	if err != nil || !got.TakenOver || f.standby.Core.Raft.Status().Voters() != 1 || got.Pending != (why != "") || !strings.Contains(got.Waiting, why) {
		f.t.Fatalf("got %+v, %v; want the standby to lead alone, waiting for %q", got, err, why)
	}
}

func (f *failover) handedBack() bool {
	got, err := f.handBack.Status(f.t.Context())
	return err == nil && !got.Pending && f.server.Core.Raft.Leads() && f.server.Core.Raft.Status().Voters() == 1
}

func TestRestartedStandbyAsksTheUsualAddressBeforeTakingOver(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		f := newFailover(s)
		f.must(f.server.submit("waiting"))
		if f.takeover("POST").Allowed {
			s.t.Fatal("took over from a working leader")
		}
		f.server.kill()
		f.standby.stop()
		f.startStandby()
		if !f.standby.job("waiting").State.Waiting() {
			s.t.Error("the restarted standby doesn't show the queue")
		}
		f.answer(publicaddress.Serving)
		if f.takeover("POST"); f.standby.TakenOver() {
			s.t.Fatal("took over while the usual address was serving the class")
		}
		f.answer(publicaddress.Unknown)
		if got := f.takeover("GET"); !got.Allowed || got.Unconfirmed != "asked https://comfy.test" || len(got.Risks) == 0 {
			s.t.Errorf("got %+v, want a warning", got)
		}
		f.takeover("POST")
		f.must(f.standby.submit("next"))
		if _, err := f.handBack.Submit(s.t.Context(), handback.Request{}); cluster.CodeOf(err) != cluster.Conflict {
			s.t.Errorf("handing back to nobody: %v", err)
		}
	})
}

func TestEmptyVoterDoesNotBlockATakeover(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		f := newFailover(s)
		f.server.kill()
		f.must(os.RemoveAll(f.server.cfg.StateDir))
		f.startServer("queue,gateway")
		if got := f.takeover("GET"); !got.Allowed {
			s.t.Error(got.Text)
		}
	})
}

func TestHandBackWaitsForFilesAndTheAddress(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		f, ctx := newFailover(s), s.t.Context()
		nowhere := &files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: "gone"}, Ref: history, Size: 1}
		f.must(cluster.Commit(ctx, f.server.Core.Propose, nowhere))
		f.loseServer()
		f.startServer("queue,gateway")
		f.wantHeld("")
		if !slices.ContainsFunc(f.standby.view.View().Attention, condition.ServerBack.Is) {
			s.t.Error("Hand back isn't offered")
		}
		f.server.Blobs.Refuse(cluster.Errorf(cluster.NoSpace, "full"))
		refs := []cluster.Ref{f.standby.storeInput(s, "clip")}
		f.request(handback.Request{})
		f.wantHeld("Copying 1 file")
		f.request(handback.Request{Cancel: true})
		f.wantHeld("")
		f.request(handback.Request{})
		f.server.stop()
		f.standby.stop()
		f.startStandby()
		f.wantHeld("back online")
		f.startServer("queue,gateway")
		f.wantHeld("usual address")

		f.answer(publicaddress.Serving)
		s.until("the hand-back during uploads", time.Minute, func() bool {
			if time.Sleep(100 * time.Millisecond); f.standby.TakenOver() {
				refs = append(refs, f.standby.storeInput(s, fmt.Sprint("clip", len(refs))))
			}
			return f.handedBack()
		})
		stored := f.server.StoredFiles(ctx)
		if lost := slices.DeleteFunc(refs, func(ref cluster.Ref) bool { return slices.Contains(stored, ref) }); len(lost) > 0 {
			s.t.Errorf("the server lacks %d files", len(lost))
		}

		f.loseServer()
		f.must(os.RemoveAll(f.server.cfg.StateDir))
		f.startServer("queue,gateway,gpu") // It would not be given a vote automatically.
		f.wantHeld("")
		f.request(handback.Request{SkipAddress: true})
		s.until("the second hand-back", time.Minute, f.handedBack)
		if got := f.server.StoredFiles(ctx); len(got) != len(stored) {
			s.t.Errorf("the replacement has %d files, want %d", len(got), len(stored))
		}
	})
}

func TestHandBackSurvivesLosingTheServerDuringTheSwitch(t *testing.T) {
	for _, returns := range []bool{true, false} {
		inVirtualTime(t, func(s *shop) {
			f := newFailover(s)
			f.loseServer()
			f.startServer("queue,gateway")
			f.wantHeld("")
			f.request(handback.Request{SkipAddress: true})
			s.until("the server's vote", time.Minute, func() bool { return f.standby.Core.Raft.Status().Voters() == 2 })
			f.server.kill()
			if !returns {
				f.loseServer()
				f.wantHeld("")
				return
			}
			f.startServer("queue,gateway")
			s.until("the hand-back", time.Minute, f.handedBack)
		})
	}
}

func TestServerRemovedWhileOfflineRejoins(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		f := newFailover(s)
		f.standby.kill()
		f.must(cluster.Commit(s.t.Context(), f.server.Core.Propose, &state.LeaveNode{ID: f.standby.Self.ID}))
		s.settled(1, 1)
		time.Sleep(time.Minute)
		f.must(f.server.submit("later"))
		f.startStandby()
		s.until("the standby to catch up", time.Minute, func() bool { return f.standby.job("later").State.Waiting() })
		s.settled(1, 2)
	})
}
