package invite

import (
	"context"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
)

func TestReplicaKeyIsReusableForGPUsUntilRevoked(t *testing.T) {
	control, err := controltest.Start(controltest.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := control.Close(); err != nil {
			t.Error(err)
		}
	})
	d := &Desk{
		Config: &config.Config{ClientSecret: config.Secret(control.ClientSecret()), TailnetAPI: control.URL()},
		Models: func(context.Context, status.ModelAction) (status.Models, error) { return status.Models{}, nil },
	}
	key, err := d.CreateReplicaKey(t.Context())
	if got, _ := control.Key(key.Secret); err != nil || !got.Reusable || !got.Ephemeral || !slices.Equal(got.Tags, []string{cluster.TagGPU}) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for range 2 {
		err := d.RevokeReplicaKey(t.Context(), key.ID)
		if _, valid := control.Key(key.Secret); err != nil || valid {
			t.Errorf("after revoking: valid %t, error %v", valid, err)
		}
	}
}
