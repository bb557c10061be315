// Package race lets a test stay out of the race detector's run.
package race

import "testing"

// SkipSlow skips a test that processes a lot of data or replays many minutes of a workshop. The
// race detector makes such tests several times slower, and the core and rest stages run them without it.
func SkipSlow(t testing.TB) {
	t.Helper()
	if Enabled {
		t.Skip("too slow under the race detector; `make test test-rest` runs it")
	}
}
