package krita_test

import (
	"encoding/json"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/krita"
	"github.com/ahelme/comfyume/roles/gateway/media"
)

func TestCachedImageIsStoredOnceAndPrivately(t *testing.T) {
	w := handlertest.New(t)
	d := krita.Desk{Media: media.New(media.Config{Files: w.Tables.Files, Blobs: w.Blobs, Take: w.Blobs.Put, Propose: w.Propose, Quotas: w.Quotas})}
	request := func(u cluster.User, method, body string) handlertest.Request {
		return handlertest.NewRequest(t, u, method+" /api/etn/image/abc", body).WithParam("id", "abc")
	}
	request("ann", "PUT", "first").Serve(d.Hold, 201)
	request("ann", "PUT", "second").Serve(d.Hold, 200)
	request("bob", "GET", "").Serve(d.Picture, 404)
	if got := request("ann", "GET", "").Serve(d.Picture, 200); got != "first" {
		t.Errorf("got %q", got)
	}
}

func TestModelInfoPages(t *testing.T) {
	d := krita.Desk{Known: capabilities.New(capabilities.Config{})}
	d.Known.Doc().Metadata = map[string]json.RawMessage{
		inventory.KindKey("checkpoints", "a"): []byte("1"), inventory.KindKey("checkpoints", "b"): []byte("2"), inventory.KindKey("loras", "c"): []byte("3"),
	}
	for query, want := range map[string]string{
		"":                                   `{"a":1,"b":2}`,
		"limit=1":                            `{"_meta":{"count":1,"offset":0,"total":2},"a":1}`,
		"offset=1&limit=9223372036854775807": `{"_meta":{"count":1,"offset":1,"total":2},"b":2}`,
		"offset=9223372036854775807":         `{}`,
	} {
		if got := handlertest.NewRequest(t, "ann", "GET /?"+query, "").WithParam("folder", "checkpoints").Serve(d.ModelKinds, 200); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
