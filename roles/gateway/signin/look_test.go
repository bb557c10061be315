package signin_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// TestLookIsGoodAtEveryGatewayOfItsWorkshop, for that one person, and not for whoever comes
// under their name later.
func TestLookIsGoodAtEveryGatewayOfItsWorkshop(t *testing.T) {
	w, other := newShared(t, "ann", "bob"), newShared(t, "ann", "bob")
	a, b, elsewhere := w.gateway(t), w.gateway(t), other.gateway(t)
	text, err := a.NewLook(signin.Identity{}, "ann", w.clock().UnixMilli())
	if err != nil {
		t.Fatal(err)
	}
	id, err := b.Look(text)
	if err != nil || id.User != "admin" || id.LooksAt() != "ann" || !b.Holds(id) || id.Until().Sub(w.clock()) != signin.LookLife {
		t.Fatalf("at another gateway: %+v, %v", id, err)
	}
	if _, err := elsewhere.Look(text); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("at another workshop: %v", err)
	}
	if _, _, err := a.Session(text); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("as a session: %v", err)
	}
	w.shy = true
	if _, err := a.Look(text); cluster.CodeOf(err) != cluster.Unauthorized || b.Holds(id) {
		t.Errorf("ann allows it no more: %v", err)
	}
	w.shy = false
	w.later(time.Minute)
	w.mu.Lock()
	w.table = people.New()
	w.mu.Unlock()
	w.password(t, "ann", "new")
	if _, err := a.Look(text); cluster.CodeOf(err) != cluster.Unauthorized {
		t.Errorf("another ann: %v", err)
	}
}
