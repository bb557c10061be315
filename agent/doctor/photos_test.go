package doctor

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/picture"
)

// The untagged stage runs this test without the build tag.
func TestMissingBuildTagIsNamed(t *testing.T) {
	queue := &patient{Config: &config.Config{Roles: []cluster.Role{cluster.Queue}}}
	if signs := queue.photoDecoders(t.Context()); signs != nil {
		t.Errorf("a server without the gateway role got %+v", signs)
	}
	gateway := &patient{Config: &config.Config{Roles: []cluster.Role{cluster.Gateway}}}
	signs := gateway.photoDecoders(t.Context())
	for i := range signs {
		signs[i].Check = "photos"
	}
	found := chart{Signs: signs}.findings("a", true)
	if picture.ReadsHEIF {
		if found != nil {
			t.Errorf("a complete build got %+v", found)
		}
		return
	}
	if len(found) != 1 || found[0].Level != status.Warn || !strings.Contains(found[0].What, "nodynamic") || !strings.Contains(found[0].Cure, "go install -tags nodynamic") {
		t.Errorf("got %+v", found)
	}
}
