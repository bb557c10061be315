package renders

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
)

func TestAnotherServersRendersAreListedAndStopped(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		server := c.StartServer("a")
		Serve(server.Server, func() *gateway.Gateway { return nil })
		queue := []status.Render{{ID: "r1", User: "ann"}}
		other := c.Start("b", "queue,gateway", func(n *node.Node) {
			peer.Handle(n.Server, verbList, peer.CoreOnly, func(context.Context, peer.Who, struct{}) ([]status.Render, error) { return queue, nil })
			peer.Handle(n.Server, verbStop, peer.CoreOnly, func(_ context.Context, _ peer.Who, in stopRequest) (cluster.User, error) {
				if len(queue) == 0 || in.ID != queue[0].ID {
					return "", nil
				}
				queue = nil
				return "ann", nil
			})
		})
		c.Until("the gateway has joined", func() bool {
			return len(server.Gateways()) == 1 && other.Core.Raft.Leader() != "" && other.Lineage() == server.Lineage()
		})
		for _, step := range []struct {
			route, body string
			code        int
			want        string
		}{
			{"GET /api/renders", "", 200, `"user":"ann"`},
			{"POST /api/renders/stop", `{"id":"r2"}`, 404, "already ended"},
			{"POST /api/renders/stop", `{"id":"r1"}`, 200, "{}"},
			{"GET /api/renders", "", 200, `"renders":[]`},
		} {
			method, path, _ := strings.Cut(step.route, " ")
			request, response := httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), "admin"), method, path, strings.NewReader(step.body)), httptest.NewRecorder()
			request.Header.Set("Content-Type", "application/json")
			Operations(server).Room()[step.route].ServeHTTP(response, request)
			if response.Code != step.code || !strings.Contains(response.Body.String(), step.want) {
				t.Errorf("%s %s: %d %s", step.route, step.body, response.Code, response.Body)
			}
		}
	})
}
