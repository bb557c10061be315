//go:build linux && real

package systemd_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

const (
	doctorCommand = "comfyume-agent doctor --json"
	warning       = status.Warn
	failure       = status.Fail
)

// checkup is the parsed output of doctor.
type checkup status.Checkup

func runDoctor(t *testing.T, m *systemd.Machine) checkup {
	t.Helper()
	return parseDoctor(t, m.Try(doctorCommand))
}

func parseDoctor(t *testing.T, result systemd.Result) (c checkup) {
	t.Helper()
	if err := json.Unmarshal([]byte(result.Stdout), &c); err != nil {
		t.Fatalf("doctor printed no report: %v\n%s", err, result.Output)
	}
	if c.Level != status.OK && result.Code == 0 {
		t.Errorf("doctor's level is %s, but its exit code is 0", c.Level)
	}
	return c
}

func describe(f status.Finding) string {
	return strings.Join(strings.Fields(fmt.Sprintf("%s %s (%s): %s", strings.ToUpper(string(f.Level)), f.Check, f.Node, f.What)), " ")
}

func (c checkup) String() string {
	lines := []string{c.Words}
	for _, f := range c.Findings {
		lines = append(lines, describe(f)+" "+f.Cure)
	}
	return strings.Join(lines, "\n")
}

// find returns the worst finding of at least the given level that matches the pattern, or "".
func (c checkup) find(level status.Level, pattern string) string {
	matches := regexp.MustCompile("(?i)" + pattern).MatchString
	for _, f := range c.Findings {
		if (f.Level == failure || f.Level == level) && matches(describe(f)+" "+f.Cure) {
			return describe(f)
		}
	}
	return ""
}

// require is find for a problem that doctor must report. None of the checks in notOK may have passed.
func (c checkup) require(t *testing.T, level status.Level, pattern string, notOK ...string) string {
	t.Helper()
	found := c.find(level, pattern)
	if found == "" {
		t.Errorf("doctor reported no %s that matches %q:\n%s", level, pattern, c)
	}
	for _, f := range c.Findings {
		if f.Level == status.OK && slices.ContainsFunc(notOK, func(check string) bool { return strings.HasPrefix(describe(f), "OK "+check) }) {
			t.Errorf("doctor gave a false %s", describe(f))
		}
	}
	return found
}
