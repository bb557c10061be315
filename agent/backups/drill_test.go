package backups

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/backup"
)

func TestOnlyPassingAutomaticDrillsReplaceVerification(t *testing.T) {
	const day = 24 * time.Hour
	drill := func(age time.Duration, mismatched int) *backup.Drill {
		return &backup.Drill{Made: time.Now().Add(-age), Identity: backup.SameIdentity, Mismatched: mismatched}
	}
	for name, c := range map[string]struct {
		key   config.Secret
		every time.Duration
		last  *backup.Drill
		want  bool
	}{
		"passing drills":   {"key", 6 * day, drill(5*day, 0), true},
		"a manual drill":   {"", 6 * day, drill(0, 0), false},
		"drills are off":   {"key", 0, drill(0, 0), false},
		"monthly drills":   {"key", 30 * day, drill(0, 0), false},
		"no drill yet":     {"key", 6 * day, nil, false},
		"a failed drill":   {"key", 6 * day, drill(0, 1), false},
		"an overdue drill": {"key", 6 * day, drill(8*day, 0), false},
	} {
		b := &Backups{cfg: &config.Config{RecoveryKey: c.key, DrillEvery: c.every, VerifyEvery: 7 * day}}
		if got := b.coveredByDrills(&backupPlace{drill: c.last}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
