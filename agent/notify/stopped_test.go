package notify

import (
	"testing"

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
