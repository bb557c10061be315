package gateway_test

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	sharedtakes "github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func TestShareUpdatesFollowAPageToAnotherGateway(t *testing.T) {
	w := openClass(t)
	there := w.another(t)
	kept, withdrawn := w.share(bob, w.render(takeJob{}), `{"class":true,"title":"Kept"}`), w.share(bob, w.render(takeJob{}), `{"class":true,"title":"Gone"}`)
	type listing struct {
		sharedtakes.Listing
		Mine []sharedtakes.View
	}
	list := func(at *world, u cluster.User, query string) (out listing) {
		at.get(u, "/workshop/shared?"+query).want(t, 200).json(t, &out)
		return out
	}
	first := list(w, cat, "")
	if got := list(there, cat, "since="+first.Version); !got.Partial || len(got.Shares) != 0 {
		t.Errorf("the other gateway sent %+v, want no changes", got)
	}

	w.comment(eve, kept.ID, `{"text":"For Bob only","private":true}`)
	if got := list(w, cat, "since="+first.Version); got.Version != first.Version || len(got.Shares) != 0 {
		t.Errorf("a private comment changed a classmate's list: %+v", got)
	}
	if got := list(w, bob, "mine=1").Mine; len(got) != 2 || got[1].Unread != 1 || got[1].Latest.Text != "For Bob only" {
		t.Errorf("the owner's shares are %+v", got)
	}
	if got := list(w, cat, "mine=1"); len(got.Shares)+len(got.Mine) != 0 {
		t.Errorf("someone without shares got %+v", got)
	}

	p := there.page(cat, "shared")
	p.say(onShared)
	announced := func(version string) {
		p.wait("version "+version, func(all []heard) bool {
			return slices.ContainsFunc(all, func(h heard) bool {
				return h.m.Type == "workshop_shares" && strings.Contains(string(h.m.Data), version)
			})
		})
	}
	announced(first.Version)
	w.post(bob, "/workshop/shared/"+withdrawn.ID+"/withdraw", "{}").want(t, 200)
	got := list(there, cat, "since="+first.Version)
	if !got.Partial || len(got.Shares) != 0 || !slices.Equal(got.Removed, []string{withdrawn.ID}) {
		t.Errorf("after a withdrawal: %+v", got)
	}
	announced(got.Version)
}

func TestBuildingTheClassStateDoesNotBlockTheHub(t *testing.T) {
	building, release := make(chan struct{}), make(chan struct{})
	began := sync.OnceFunc(func() { close(building) })
	w := open(t, options{visited: true, standing: func(u cluster.User) seat.Queue {
		if u == ann {
			began()
			<-release
		}
		return seat.Queue{}
	}})
	defer close(release)
	w.page(ann, "a").say(onDesk)
	<-building
	bobs := w.page(bob, "b")
	bobs.say(onDesk)
	bobs.waitFor("workshop")
}

func TestAnUnchangedPlaylistIsNotSentAgain(t *testing.T) {
	w := openClass(t)
	share := w.share(bob, w.render(takeJob{}), `{"class":true,"title":"Rain"}`)
	w.do(&sharing.SetPlaylist{Shares: []int64{sharedtakes.ParseID(share.ID)}})
	poll := ask{target: "/workshop/projector/playlist?pass=" + w.projectorPass(signin.Identity{})}
	poll.header = []string{"If-None-Match: " + w.ask(poll).want(t, 200).header.Get("ETag")}
	w.comment(cat, share.ID, `{"text":"Lovely"}`)
	w.ask(poll).want(t, 304)
	w.post(bob, "/workshop/shared/"+share.ID+"/withdraw", "{}").want(t, 200)
	if body := w.ask(poll).want(t, 200).body; strings.Contains(body, "Rain") {
		t.Errorf("the withdrawn take is still listed: %s", body)
	}
}
