package comfyui_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func TestComfyUIOverItsMemoryLimitIsKilledAndRestarted(t *testing.T) {
	pool := comfyui.NewPollingPool(1<<10, slog.New(slog.DiscardHandler))
	go func() { _ = pool.Run(t.Context()) }() // It never fails.
	p := start(t, "well", func(c *comfyui.Config) { c.Memory = pool })
	until(t, p, "restarted", func(s comfyui.State) bool { return s.Starts > 1 && s.OutOfMemory })
	if !p.KilledForMemory(1) || p.KilledForMemory(0) || p.MemoryKills(time.Time{}) == 0 {
		t.Error("the kill was not recorded")
	}
	var log strings.Builder
	for _, line := range p.Tail(0) {
		log.WriteString(line.Text + "\n")
	}
	for _, want := range []string{"enforced by the agent alone", "ran out of system memory"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
}
