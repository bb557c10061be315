package ownmodels_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/ownmodels"
)

func newDesk(t *testing.T) (*handlertest.Workshop, *ownmodels.Desk) {
	w := handlertest.New(t)
	return w, &ownmodels.Desk{
		Catalogue: w.Tables.Catalogue, Most: 1000, Known: capabilities.New(capabilities.Config{Tables: w.Tables}), Take: w.Blobs.Put, Propose: w.Propose, Quotas: w.Quotas,
	}
}

func lora(owner cluster.User, name string) catalogue.ID {
	return catalogue.ID{Owner: owner, Folder: "loras", Name: name}
}

func TestModelIsCheckedBeforeItIsUploaded(t *testing.T) {
	w, d := newDesk(t)
	w.Commit(
		&catalogue.Put{Model: catalogue.Model{ID: lora("", "shared.safetensors"), Wanted: 1}},
		&catalogue.Put{Model: catalogue.Model{ID: lora("bob", "face.safetensors"), Wanted: 1, Facts: catalogue.Facts{Size: ownmodels.MaxOwned - 10}}},
	)
	for _, tt := range []struct {
		id   catalogue.ID
		size int64
		want cluster.Code
	}{
		{lora("ann", "face.safetensors"), 1000, ""},
		{lora("ann", "face.safetensors"), 1001, cluster.TooLarge},
		{lora("ann", "face.ckpt"), 1, cluster.Invalid},
		{lora("ann", "../face.safetensors"), 1, cluster.Invalid},
		{catalogue.ID{Owner: "ann", Folder: "custom_nodes", Name: "face.safetensors"}, 1, cluster.Invalid},
		{lora("ann", "shared.safetensors"), 1, cluster.Conflict},
		{lora("bob", "face.safetensors"), 1, cluster.Conflict},
		{lora("bob", "other.safetensors"), 10, ""},
		{lora("bob", "other.safetensors"), 11, cluster.Quota},
	} {
		if err := d.Fits(tt.id, tt.size); cluster.CodeOf(err) != tt.want {
			t.Errorf("%+v: got error %v", tt, err)
		}
	}
}

func TestOnlyTheOwnerListsAndRemovesAModel(t *testing.T) {
	_, d := newDesk(t)
	request := func(u cluster.User) handlertest.Request {
		return handlertest.NewRequest(t, u, "POST /workshop/models", `{"folder":"loras","name":"face.safetensors"}`)
	}
	listed := func(u cluster.User) bool { return strings.Contains(request(u).Serve(d.List, 200), "face.safetensors") }
	handlertest.Check(t, d.Enter(request("ann").Call, lora("ann", "face.safetensors"), bytes.NewReader(weightstest.Noise(1, 500)), 500))
	request("bob").Serve(d.Remove, 404)
	if !listed("ann") || listed("bob") {
		t.Errorf("listed for the owner: %t, for another user: %t", listed("ann"), listed("bob"))
	}
	if request("ann").Serve(d.Remove, 200); listed("ann") {
		t.Error("still listed after its removal")
	}
}
