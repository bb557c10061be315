package attention

import "testing"

// A frontend is older by its first two numbers; a worker that names nonsense is not
// believed to want anything.
func TestOlderFrontend(t *testing.T) {
	for _, c := range []struct {
		served, wanted string
		want           bool
	}{
		{"1.37.11", "1.47.10", true},
		{"1.37.11", "1.37.20", false},
		{"1.45.21", "1.37.11", false},
		{"1.9.0", "1.10.0", true},
		{"1.58.1", "2.0", true},
		{"1.37.11", "1.99; rm -rf /", false},
		{"1.37.11", "", false},
	} {
		if got := olderFrontend(c.served, c.wanted); got != c.want {
			t.Errorf("%s is served, %s wanted: %v", c.served, c.wanted, got)
		}
	}
}
