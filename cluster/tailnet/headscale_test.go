package tailnet_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
)

func TestHeadscaleKeyAssignsTheTags(t *testing.T) {
	c, tags := control(t, controltest.Config{Headscale: true}), []string{cluster.TagCore}
	cfg := tailnet.Config{Dir: t.TempDir(), Hostname: "mello", Tags: tags, ControlURL: c.URL(), AuthKey: c.NewKey(controltest.KeyOptions{Tags: tags})}
	first := joined(t, cfg)
	self := first.Self()
	if !slices.Equal(self.Tags, tags) {
		t.Errorf("joined with the tags %q", self.Tags)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	if again := joined(t, cfg).Self(); again.ID != self.ID || !slices.Equal(again.Tags, tags) {
		t.Errorf("after a restart it is %+v, want %+v", again, self)
	}
}

func TestHeadscaleKeyForAnotherTagIsRejected(t *testing.T) {
	c := control(t, controltest.Config{Headscale: true})
	_, err := tailnet.Tailnet(t.Context(), tailnet.Config{
		Dir: t.TempDir(), Hostname: "mello", Tags: []string{cluster.TagCore}, ControlURL: c.URL(),
		AuthKey: c.NewKey(controltest.KeyOptions{Tags: []string{cluster.TagGPU}}),
	})
	if cluster.CodeOf(err) != cluster.Forbidden || !strings.Contains(err.Error(), "without the tag "+cluster.TagCore) {
		t.Errorf("Tailnet = %v", err)
	}
}

func TestTailscaleKeyIsNotRetriedWithoutTags(t *testing.T) {
	c := control(t, controltest.Config{})
	_, err := tailnet.Tailnet(t.Context(), tailnet.Config{
		Dir: t.TempDir(), Hostname: "mello", Tags: []string{"tag:other"}, ControlURL: c.URL(), AuthKey: c.NewKey(controltest.KeyOptions{}),
	})
	if err == nil || !strings.Contains(err.Error(), "rejected this machine's tag") {
		t.Errorf("Tailnet = %v", err)
	}
}
