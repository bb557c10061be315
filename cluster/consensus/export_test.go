package consensus

import "testing"

// LeaveHalfDone makes a stopped log's folder look as if its process had been
// killed right after it wrote down what it was about to do; aside is the history
// that it was about to take back or to leave.
func LeaveHalfDone(t *testing.T, dir, what, aside string) {
	t.Helper()
	who, err := readIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	who.Pending, who.Aside = what, aside
	if what == pendingAside {
		who.Incarnation = randomName(8)
	}
	who.Generation.Number++
	if err := who.write(dir); err != nil {
		t.Fatal(err)
	}
}

// BreakStore makes every write fail until the log opens its store again.
func BreakStore(t *testing.T, l *Log) {
	t.Helper()
	if err := l.engine.Load().store.BoltStore.Close(); err != nil {
		t.Fatal(err)
	}
}
