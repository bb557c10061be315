package agent

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
)

// Who starts a ComfyUI from its folder was told that sketch runs the jobs.
func TestWhichComfyUIRunsTheJobs(t *testing.T) {
	gpu := []cluster.Role{cluster.GPU}
	for _, c := range []struct {
		cfg        config.Config
		says, lies string
	}{
		{config.Config{Roles: gpu}, "sketch (built-in", "starting from"},
		{config.Config{Roles: gpu, ComfyUIDir: "/srv/ComfyUI"}, "starting from /srv/ComfyUI", "sketch"},
		{config.Config{Roles: gpu, ComfyUIURLs: []string{"http://ann:hush@10.0.0.7:8188"}}, "@10.0.0.7:8188", "hush"},
		{config.Config{Roles: gpu, ComfyUIDir: "/srv/ComfyUI", ComfyUIURLs: []string{config.SketchURL}}, "sketch (built-in", "8188"},
		{config.Config{Roles: []cluster.Role{cluster.Gateway}}, "not on this machine; jobs run on the workshop's GPU machines", "sketch"},
	} {
		if got := whichComfyUI(&c.cfg); !strings.Contains(got, c.says) || strings.Contains(got, c.lies) {
			t.Errorf("%+v: %q", c.cfg.ComfyUIURLs, got)
		}
	}
}
