package handback_test

import (
	"log/slog"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/handback"
	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
)

// Whole hand-backs are tested with the takeover, in agent/takeover_test.go.
func TestHandBackNeedsATakeover(t *testing.T) {
	cfg := &config.Config{StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		for role, want := range map[string]cluster.Code{"queue": cluster.Conflict, "gpu": cluster.Forbidden} {
			var service *handback.Service
			c.Start(role, role, func(n *node.Node) { service = handback.New(cfg, n, nil) })
			if got, err := service.Submit(t.Context(), handback.Request{}); cluster.CodeOf(err) != want || got.Pending {
				t.Errorf("on a %s machine: got %+v, %v; want %v", role, got, err, want)
			}
		}
	})
}
