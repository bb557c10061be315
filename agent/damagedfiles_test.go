package agent_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent"
)

// The replicated log's files have a test of their own in cluster/consensus.
func TestDamagedStateFilesCauseNoPanic(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	withVirtualPair(t, "each in turn", func(p *serverPair) {
		p.kill(p.mac)
		p.kill(p.server)
		cfg, r, tried := p.base, rand.New(rand.NewPCG(1, 0)), 0
		cfg.Hostname, cfg.StateDir, cfg.Logger = p.server.name, p.stateDir(p.server), slog.New(slog.DiscardHandler)
		top, _ := filepath.Glob(filepath.Join(cfg.StateDir, "*"))
		nested, _ := filepath.Glob(filepath.Join(cfg.StateDir, "blobs", "*"))
		for _, path := range append(top, nested...) {
			original, _ := os.ReadFile(path)
			if len(original) == 0 { // a folder or a lock
				continue
			}
			tried++
			flipped := []byte(string(original))
			flipped[r.IntN(len(flipped))] ^= 1 << r.IntN(8)
			for _, damaged := range [][]byte{flipped, original[:r.IntN(len(original))], make([]byte, len(original))} {
				p.must(os.WriteFile(path, damaged, 0o600))
				cfg.SiteListener, cfg.GatewayListener, cfg.Joined = p.listen(), p.listen(), p.fabric.Join(p.server.id, p.server.name, cfg.Tag())
				ctx, cancel := context.WithTimeout(p.test.Context(), 3*time.Second)
				a, err := agent.New(ctx, cfg)
				if err == nil {
					err = a.Run(ctx)
				}
				cancel()
				p.fabric.Kill(p.server.id)
				if err != nil && !strings.Contains(err.Error(), cfg.StateDir) {
					p.t.Errorf("the error for a damaged %s names no file: %v", filepath.Base(path), err)
				}
			}
			p.must(os.WriteFile(path, original, 0o600))
		}
		if tried < 5 {
			p.t.Errorf("only %d files were tried", tried)
		}
	})
}
