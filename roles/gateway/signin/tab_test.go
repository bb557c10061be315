package signin_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

var admin = signin.Identity{User: "admin", Instructor: true}

// tabOf signs a tab of the instructor's in.
func tabOf(t *testing.T, g *signin.SignIn) string {
	t.Helper()
	text, err := g.HandOver(admin)
	if err != nil {
		t.Fatal(err)
	}
	proof, err := g.NewTab(text)
	if err != nil {
		t.Fatal(err)
	}
	return "Bearer " + proof
}

func TestTabIsGoodAtEveryGatewayUntilItEnds(t *testing.T) {
	for what, end := range map[string]func(w *shared, g *signin.SignIn, id signin.Identity) error{
		"signed out": func(_ *shared, g *signin.SignIn, id signin.Identity) error { return g.EndTab(t.Context(), id) },
		"signed out everywhere": func(w *shared, _ *signin.SignIn, _ signin.Identity) error {
			_, err := w.Propose(t.Context(), &people.EndPass{Name: "admin", All: true})
			return err
		},
		"another password": func(w *shared, _ *signin.SignIn, _ signin.Identity) error { w.boss = cheap("new"); return nil },
		"a week":           func(w *shared, _ *signin.SignIn, _ signin.Identity) error { w.later(signin.SessionLife); return nil },
	} {
		w := newShared(t)
		a, b := w.gateway(t), w.gateway(t)
		proof, other := tabOf(t, a), tabOf(t, a)
		id, err := b.Bearer(proof)
		if err != nil || !id.Instructor || !id.OfTab() || id.ByPassword() || !b.Holds(id) {
			t.Fatalf("%s: %+v, %v", what, id, err)
		}
		if err := end(w, b, id); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if _, err := a.Bearer(proof); cluster.CodeOf(err) != cluster.Unauthorized || a.Holds(id) {
			t.Errorf("%s: the tab counts still: %v", what, err)
		}
		if _, err := a.Bearer(other); (err == nil) != (what == "signed out") {
			t.Errorf("%s: another tab: %v", what, err)
		}
	}
}

// TestHandOverIsGoodOnceAndForAMinute: it stands in an address for a moment.
func TestHandOverIsGoodOnceAndForAMinute(t *testing.T) {
	w := newShared(t)
	g := w.gateway(t)
	text, err := g.HandOver(admin)
	if err != nil {
		t.Fatal(err)
	}
	var in atomic.Int64
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if _, err := g.NewTab(text); err == nil {
				in.Add(1)
			}
		})
	}
	wg.Wait()
	if in.Load() != 1 {
		t.Errorf("%d tabs are signed in by one text", in.Load())
	}
	late, err := g.HandOver(admin)
	if err != nil {
		t.Fatal(err)
	}
	w.later(time.Minute)
	if _, err := g.NewTab(late); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("after a minute: %v", err)
	}
}

// TestTabIsNothingElse: a cookie's text opens no dashboard, and what a tab shows
// is no cookie.
func TestTabIsNothingElse(t *testing.T) {
	w := newShared(t, "user001")
	g := w.gateway(t)
	cookie := session(t, g, admin)
	over, err := g.HandOver(admin)
	if err != nil {
		t.Fatal(err)
	}
	proof := tabOf(t, g)[len("Bearer "):]
	link, _, err := g.NewLink(t.Context(), "admin", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for what, text := range map[string]string{"a cookie": cookie, "a tab's": proof, "a link": link, "nothing": ""} {
		if _, err := g.NewTab(text); err == nil {
			t.Errorf("%s signs a tab in", what)
		}
	}
	for what, text := range map[string]string{"a cookie": cookie, "what is handed over": over, "a link": link} {
		if _, err := g.Bearer("Bearer " + text); err == nil {
			t.Errorf("%s steers", what)
		}
	}
	for what, text := range map[string]string{"a tab's": proof, "what is handed over": over, "a link": link} {
		if u, _ := whose(g, text); u != "" {
			t.Errorf("%s is a cookie", what)
		}
		if _, err := g.LinkFor(text, "10.0.0.1"); (err == nil) != (what == "a link") {
			t.Errorf("%s as a link: %v", what, err)
		}
	}
}

// TestInstructorsLinkSignsInOnce: it stands in no table before it is used, and is
// used up all the same.
func TestInstructorsLinkSignsInOnce(t *testing.T) {
	w := newShared(t)
	a, b := w.gateway(t), w.gateway(t)
	text, _, err := a.NewLink(t.Context(), "admin", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	w.down = cluster.Errorf(cluster.NoLeader, "there is no leader")
	if _, err := b.Redeem(t.Context(), text, "10.0.0.1"); cluster.CodeOf(err) != cluster.NoLeader {
		t.Errorf("without a leader: %v", err)
	}
	w.down = nil
	var in atomic.Int64
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			if id, err := b.Redeem(t.Context(), text, "10.0.0.1"); err == nil && id.Instructor {
				in.Add(1)
			}
		})
	}
	wg.Wait()
	if _, err := a.Redeem(t.Context(), text, "10.0.0.1"); in.Load() != 1 || cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("%d were let in, and then at the other gateway: %v", in.Load(), err)
	}
	text, _, err = a.NewLink(t.Context(), "admin", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Propose(t.Context(), &people.EndPass{Name: "admin", All: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Redeem(t.Context(), text, "10.0.0.1"); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("after the instructor was signed out everywhere: %v", err)
	}
}
