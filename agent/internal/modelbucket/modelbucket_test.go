package modelbucket

import (
	"maps"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

type saved struct{ values connections.Values }

func (s *saved) Values(string) (connections.Values, bool) { return s.values, s.values != nil }

func form(a *s3test.Account, changes connections.Values) connections.Values {
	v := connections.Values{"address": a.Address(false), "bucket": a.Bucket, "key_id": a.KeyID, "secret": a.Secret}
	maps.Copy(v, changes)
	return v
}

func TestConnectionTest(t *testing.T) {
	a := (&s3test.Account{ReadOnly: true, EU: true}).Start(t)
	for _, name := range []string{"vault/checkpoints/a.safetensors", "vault/models/shared/unet/b.gguf", "vault/user/user001/loras/c.safetensors", "vault/notes.txt"} {
		a.Put(name, make([]byte, 500))
	}
	for _, c := range []struct {
		changes connections.Values
		want    string
	}{
		{connections.Values{"prefix": "/vault/"}, "Found 2 models (1.0 kB)."},
		{connections.Values{"address": a.Address(true) + "/films/vault", "bucket": "", "prefix": "vault"}, "Found 2 models"},
		{nil, "Enter vault under Folder"},
		{connections.Values{"prefix": "other"}, "No models were found"},
		{connections.Values{"prefix": "../vault"}, "A folder in the bucket can only have"},
		{connections.Values{"bucket": "mistyped"}, "no bucket named mistyped"},
		{connections.Values{"secret": "mistyped"}, "secret access key is wrong"},
	} {
		result, err := New(&saved{}).test(t.Context(), form(a, c.changes))
		if err != nil {
			result.Message = err.Error()
		} else if want := (connections.Values{"address": a.Address(true), "bucket": "films", "prefix": "vault"}); !maps.Equal(result.Values, want) {
			t.Errorf("%v is saved as %v", c.changes, result.Values)
		}
		if !strings.Contains(result.Message, c.want) {
			t.Errorf("%v: got %q, want %q", c.changes, result.Message, c.want)
		}
	}
}

func TestListingFollowsTheConnection(t *testing.T) {
	a := (&s3test.Account{ReadOnly: true}).Start(t)
	id := catalogue.ID{Folder: "loras", Name: "a.safetensors"}
	a.Put(id.String(), make([]byte, 500))
	settings := &saved{}
	s := New(settings)
	for _, step := range []struct {
		values connections.Values
		size   int64
		failed bool
	}{{form(a, nil), 500, false}, {form(a, connections.Values{"secret": "revoked"}), 0, true}, {form(a, nil), 500, false}, {nil, 0, false}} {
		if settings.values = step.values; s.Listing().Files != nil {
			t.Error("the previous connection's listing is still used")
		}
		s.Refresh(t.Context())
		address, err := s.Sign(t.Context(), id)
		if got := s.Listing(); got.Files[id] != step.size || got.Failed != step.failed || (err == nil) != (step.size > 0) {
			t.Errorf("got %+v and %v, want %+v", got, err, step)
		}
		if err == nil && (!strings.Contains(address, "X-Amz-Expires=900") || strings.Contains(address, a.Secret)) {
			t.Errorf("the address is %s", address)
		}
	}
}

func TestObjectNamesStayInsideAModelFolder(t *testing.T) {
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	parts := []string{"models", "shared", "user", "loras", "unet", "..", ".", "", `a\b`, "gw-files", "é 1"}
	for range 20_000 {
		name := "a.safetensors"
		for range random.IntN(5) {
			name = parts[random.IntN(len(parts))] + "/" + name
		}
		if id, ok := modelAt(name); ok {
			if accepted++; !filepath.IsLocal(id.Name) || id.Folder == "user" || id.Folder == "unet" || strings.Contains(name, "gw-files") {
				t.Fatalf("%q is read as %+v", name, id)
			}
		}
	}
	if accepted == 0 {
		t.Error("no name was accepted")
	}
}
