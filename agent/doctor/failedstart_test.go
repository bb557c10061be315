package doctor

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/restart"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestDoctorRepeatsWhyTheAgentDidNotStart(t *testing.T) {
	const why = "the replicated log is corrupt"
	cfg := &config.Config{StateDir: t.TempDir(), Network: config.NetLoopback}
	attempt := restart.Begin(cfg.StateDir, time.Time{}, slog.New(slog.DiscardHandler))
	attempt.Failed(errors.New(why))
	if c := Alone(t.Context(), cfg, "no agent is running", false); c.Level != status.Fail || !strings.Contains(lines(c.Findings), why) {
		t.Errorf("after a failed start: %q\n%s", c.Words, lines(c.Findings))
	}
	attempt.Reset()
	if c := Alone(t.Context(), cfg, "no agent is running", false); strings.Contains(lines(c.Findings), why) {
		t.Errorf("after a later start: %s", lines(c.Findings))
	}
}
