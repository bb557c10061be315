package verdamock_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// deploy creates the deployment "d" with one replica.
func (a *account) deploy(status int, argument, variable, value string) {
	a.t.Helper()
	a.want(status, "POST /container-deployments", `{"name":"d","compute":{"name":"H100","size":1},
		"container_registry_settings":{"is_private":false,"credentials":null},
		"containers":[{"image":"a:1","exposed_port":80,"entrypoint_overrides":{"enabled":true,"cmd":[%q]},
			"env":[{"name":%q,"value_or_reference_to_secret":%q,"type":"plain"}]}],
		"scaling":{"min_replica_count":1,"max_replica_count":1,"queue_message_ttl_seconds":1,"concurrent_requests_per_replica":1,
			"scale_down_policy":{"delay_seconds":1},"scale_up_policy":{"delay_seconds":0},"scaling_triggers":{"queue_load":{"threshold":1},
			"cpu_utilization":{"enabled":false,"threshold":0},"gpu_utilization":{"enabled":false,"threshold":0}}}}`, argument, variable, value)
}

func TestArgumentsAreLimitedAndExpanded(t *testing.T) {
	withAccount(t, verdamock.Config{}, func(a *account) {
		a.deploy(400, strings.Repeat("x", 254), "A", "v")
		a.deploy(400, "start", "A", strings.Repeat("x", 254))
		a.deploy(400, "start", "a", "v")
		a.deploy(201, "$(A) $$(A) $(B) $@", "A", "v")
		if got := a.Replicas("d")[0].Command[0]; got != "v $(A) $(B) $@" {
			a.t.Errorf("got %q", got)
		}
	})
}

func TestScalingAndDeletingCanLag(t *testing.T) {
	withAccount(t, verdamock.Config{ScalingLag: 20 * time.Second, DeleteTime: time.Minute}, func(a *account) {
		a.deploy(201, "start", "A", "v")
		a.want(200, "PATCH /container-deployments/d/scaling", `{"min_replica_count":0}`)
		for _, want := range []string{`"min_replica_count":1`, `"min_replica_count":0`} {
			if got := a.want(200, "GET /container-deployments/d/scaling", ""); !strings.Contains(got, want) {
				a.t.Errorf("got %s, want %s", got, want)
			}
			time.Sleep(20 * time.Second)
		}
		a.want(504, "DELETE /container-deployments/d", "")
		a.want(200, "GET /container-deployments/d", "")
		time.Sleep(time.Minute)
		a.want(404, "GET /container-deployments/d", "")
	})
}

func TestRiskyVolumeActionsAreViolations(t *testing.T) {
	withAccount(t, verdamock.Config{}, func(a *account) {
		volume := a.AddSharedVolume("models", "FIN-02", 100)
		a.want(202, "PUT /volumes", `{"action":"detach","id":%q}`, volume)
		a.want(400, "PUT /volumes", `{"action":"attach","id":%q,"instance_ids":[]}`, volume)
		if got := a.Violations(); len(got) != 2 {
			a.t.Errorf("got %q, want two violations", got)
		}
	})
}
