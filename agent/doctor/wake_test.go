package doctor

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestWakeAtVerdaWithoutCredentialsIsReportedOnce(t *testing.T) {
	const atVerda = "https://containers.datacrunch.io/comfy/work" // only parsed
	for name, c := range map[string]struct {
		config.Config
		want int
	}{
		"no credentials":   {config.Config{Wake: atVerda}, 1},
		"with credentials": {config.Config{Wake: atVerda, VerdaID: "id", VerdaSecret: "secret"}, 0},
		"a command":        {config.Config{Wake: "start-gpus"}, 0},
	} {
		signs := (&patient{Config: &c.Config}).wake(t.Context())
		for i := range signs {
			signs[i].Check = checkWake
		}
		w := ward{found: chart{Signs: signs}.findings("server", true)}
		if len(w.found) != c.want {
			t.Errorf("%s:\n%s", name, lines(w.found))
		}
		w.Attention = []status.Problem{condition.WakeUnprotected.New(condition.Args{})}
		if w.attention(); len(w.found) != 1 || w.found[0].Level != status.Warn || w.found[0].Cure != cure.VerdaCredentials.Say() {
			t.Errorf("%s, with the leader's warning:\n%s", name, lines(w.found))
		}
	}
}
