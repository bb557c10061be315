package doctor

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestGatewayWithoutFFmpegIsReported(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	gateway := &patient{Config: &config.Config{Roles: []cluster.Role{cluster.Gateway}}}
	signs := gateway.ffmpeg(t.Context())
	for i := range signs {
		signs[i].Check = "ffmpeg"
	}
	found := chart{Signs: signs}.findings("a", true)
	if len(found) != 1 || found[0].Level != status.Warn || !strings.Contains(found[0].What, "ffmpeg is not installed") || !strings.Contains(found[0].Cure, "apt-get install ffmpeg") {
		t.Errorf("got %+v", found)
	}
	queue := &patient{Config: &config.Config{Roles: []cluster.Role{cluster.Queue}}}
	if signs := queue.ffmpeg(t.Context()); signs != nil {
		t.Errorf("a server without the gateway role got %+v", signs)
	}
}
