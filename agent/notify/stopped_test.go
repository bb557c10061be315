package notify

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestStoppingBackupsDoesNotResolveTheirProblem(t *testing.T) {
	var v status.View
	v.Head.Leader = "one"
	if unseen(v, "backup@one") {
		t.Error("a repaired backup problem stays open")
	}
	v.Attention = []status.Problem{{Cause: "backups-stopped"}}
	if !unseen(v, "backup@one") || unseen(v, "certificate@one") {
		t.Error("stopped backups must keep the backup problem open, and no other")
	}
}

func TestMessageLinksToTheFix(t *testing.T) {
	p := condition.StorageFilling.New(condition.Args{Node: "one", Value: "72%", Detail: "72% used"})
	m := newMessage(status.Head{Address: "https://class.example"}, nil, p)
	if m.Link != "https://class.example/admin/?tab#storage" || !strings.HasPrefix(m.Text, p.Summary) || !strings.Contains(m.Text, m.Link) || !strings.HasSuffix(m.Text, p.Cure) {
		t.Errorf("got %+v", m)
	}
}

func TestReplacedRowIsNeitherSentNorResolved(t *testing.T) {
	n, err := New(&config.Config{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	full := []status.Problem{condition.StorageFull.New(condition.Args{Node: "one"})}
	for i, step := range []struct {
		view status.View
		open int
	}{{status.View{Unlisted: full}, 0}, {status.View{Attention: full}, 1}, {status.View{Unlisted: full}, 1}, {status.View{}, 0}} {
		step.view.Head.Leader = "one"
		n.look(step.view)
		if len(n.open) != step.open {
			t.Errorf("step %d: %+v", i, n.open)
		}
	}
}
