package backups

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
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

func TestFailedDrillIsRepeatedEarlyOnlyIfItCouldPass(t *testing.T) {
	const (
		day                   = 24 * time.Hour
		older, drilled, newer = "20260101T000000Z-9", "20260102T000000Z-10", "20260103T000000Z-10"
	)
	for name, c := range map[string]struct {
		age         time.Duration
		last        backup.Head
		interrupted bool
		want        bool
	}{
		"same backup":             {2 * day, backup.Head{Name: drilled}, false, false},
		"older backup":            {2 * day, backup.Head{Name: older}, false, false},
		"newer backup":            {2 * day, backup.Head{Name: newer}, false, true},
		"newer backup, too soon":  {time.Hour, backup.Head{Name: newer}, false, false},
		"newer incomplete backup": {2 * day, backup.Head{Name: newer, Missing: 1}, false, false},
		"connection problem":      {2 * day, backup.Head{Name: drilled}, true, true},
		"scheduled drill":         {7 * day, backup.Head{Name: drilled, Missing: 1}, false, true},
	} {
		failed := &backup.Drill{Made: time.Now().Add(-c.age), Backup: drilled, Mismatched: 1}
		p := &backupPlace{last: &c.last, drill: failed, drillInterrupted: c.interrupted}
		if got := p.drillDue(6 * day); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func checker(t *testing.T) func(error) {
	return func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
}

// newBackups returns the backups of an empty workshop, with one initialised target, and their key.
func newBackups(t *testing.T) (*Backups, backup.Key) {
	check, dir, quiet := checker(t), t.TempDir(), slog.New(slog.DiscardHandler)
	machine := state.New(quiet)
	fresh := func() consensus.Machine { return state.New(quiet) }
	log, err := consensus.Open(consensus.Config{Dir: t.TempDir(), Node: "n1", Machine: machine, Fresh: fresh, Logger: quiet})
	check(err)
	check(log.Form())
	ctx, done := t.Context(), make(chan error, 1)
	go func() { done <- log.Run(ctx) }()
	t.Cleanup(func() { check(<-done) })
	for !log.Leads() {
		<-log.Leading()
	}
	check(log.Barrier(ctx))

	target, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	check(err)
	key, err := backup.NewKey()
	check(err)
	b, err := New(&config.Config{
		StateDir: dir, Logger: quiet, BackupTo: []backup.Target{target}, DrillEvery: time.Hour,
		TLSCert: filepath.Join(dir, "cert.pem"), TLSKey: filepath.Join(dir, "key.pem"),
	}, "n1", "n1", Workshop{Machine: machine, Log: log, Newest: func(context.Context) error { return nil }})
	check(err)
	check(os.WriteFile(filepath.Join(dir, lockFile), []byte(key.Lock()+"\n"), 0o600))
	_, err = Prepare(ctx, b, Asked{})
	check(err)
	return b, key
}

func TestDrillWithTheWrongKeyIsNotRepeatedEarly(t *testing.T) {
	const day = 24 * time.Hour
	b, right := newBackups(t)
	check, p := checker(t), b.places[0]
	b.cfg.DrillEvery = 6 * day
	wrong, err := backup.NewKey()
	check(err)
	b.turn(t.Context())
	check(b.drillIfDue(t.Context(), p, wrong))
	if p.drill == nil || p.drill.Proven() {
		t.Fatalf("the first drill with the wrong key: %v", p.drill)
	}
	repeats := func(key backup.Key, after time.Duration) bool {
		failed := &backup.Drill{Made: time.Now().Add(-after), Backup: "0 an older backup", Mismatched: 1}
		p.drill = failed
		check(b.drillIfDue(t.Context(), p, key))
		return p.drill != failed
	}
	if repeats(wrong, 2*day) {
		t.Error("a newer backup was downloaded with the same wrong key")
	}
	if !repeats(wrong, 7*day) {
		t.Error("the scheduled drill was skipped")
	}
	if !repeats(right, 2*day) || !p.drill.Proven() {
		t.Errorf("with the corrected key: %v", p.drill)
	}
}

func TestRenewedCertificateIsBackedUpOnAnIdleServer(t *testing.T) {
	b, key := newBackups(t)
	check, ctx, p := checker(t), t.Context(), b.places[0]
	write := func(name, text string) { check(os.WriteFile(filepath.Join(b.cfg.StateDir, name), []byte(text), 0o600)) }
	backsUp := func() bool {
		before := p.last
		b.turn(ctx)
		check(p.err)
		return p.last != before
	}

	write("cert.pem", "first")
	if !backsUp() {
		t.Fatal("no initial backup")
	}
	write("meter.json", "{}")
	if backsUp() {
		t.Error("a meter update triggered a backup")
	}
	write("cert.pem", "second")
	if !backsUp() {
		t.Error("a renewed certificate did not trigger a backup")
	}
	write("cert.pem", "third")
	check(b.drillIfDue(ctx, p, key))
	if p.drill == nil || !p.drill.Proven() {
		t.Errorf("drill right after a renewal: %v", p.drill)
	}
}
