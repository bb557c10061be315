package importv1

import (
	"context"
	"encoding/json"
	"io"
	"net/url"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestR2KeysOnlyConnectTheModelBucket(t *testing.T) {
	for _, c := range []struct {
		endpoint, named string
		want            []string
	}{
		{"https://r2.example.net/", "", []string{"comfyume-model-vault-backups", "comfy-multi-model-vault-backup"}},
		{"https://r2.example.net", "vault", []string{"vault"}},
		{"https://r2.example.net/vault", "", []string{""}},
	} {
		env := map[string]string{
			"R2_ENDPOINT": c.endpoint, "R2_ACCESS_KEY_ID": "id", "R2_SECRET_ACCESS_KEY": "key", "R2_MODELS_BUCKET": c.named, "R2_USER_FILES_BUCKET": "files",
		}
		b := &Bringer{env: mapEnv(env, ""), sources: Sources{ApplySettings: true}, report: &reporter{lines: io.Discard}}
		var tried []string
		b.ask = func(_ context.Context, _, path string, _ url.Values, body io.Reader, _ any) error {
			if body == nil {
				return nil
			}
			var form struct {
				Name   string
				Values map[string]string
			}
			if err := json.NewDecoder(body).Decode(&form); err != nil || form.Name != "model-bucket" {
				t.Errorf("%s was called for %q: %v", path, form.Name, err)
			}
			tried = append(tried, form.Values["bucket"])
			return cluster.Errorf(cluster.Invalid, "There is no such bucket.")
		}
		b.findConnections()
		if err := b.applySetup(t.Context()); err != nil || !slices.Equal(tried, c.want) {
			t.Errorf("%s: tried %q, want %q: %v", c.endpoint, tried, c.want, err)
		}
		b.settleKeys()
		if b.env.Used() != 0 {
			t.Errorf("%s: a failed connection's keys count as used", c.endpoint)
		}
	}
}
