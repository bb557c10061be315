package inventory_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const (
	annsRoom   = "0123456789abcdef01234567-ann"
	annsFolder = private.Folder + "/" + annsRoom + "/saved/"
)

var annsModel = annsFolder + private.PlaceholderName("secret.safetensors")

// siftClasses sifts node definitions as a worker does, and returns the lists in which it found Ann's model.
func siftClasses(t *testing.T, classes string) (d *inventory.Description, owned []string) {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(classes))
	if err != nil {
		t.Fatal(err)
	}
	d = &inventory.Description{Capabilities: &inventory.Capabilities{Models: map[string][]string{"loras": {annsModel}}}}
	d.Info = d.Sift(info, func(list, name string) bool {
		if own, ok := strings.CutPrefix(name, annsFolder); ok && list != "models/loras" {
			owned = append(owned, list+"="+private.PlainName(private.Folder+"/"+annsRoom+"/saved", own))
		}
		return private.Named(name)
	})
	return d, owned
}

func TestNoPrivateNameSurvivesInAnyShape(t *testing.T) {
	r := rand.New(rand.NewPCG(50, 1))
	spellings := []string{annsModel, strings.ReplaceAll(annsModel, "/", `\`), "Try " + annsModel, private.PlaceholderName("secret"), "/srv/models/loras/" + annsModel}
	keys := []string{"required", "optional", "options", "default", "tooltip", "template", "inputs", "key", annsModel}
	var value func(depth int) any
	value = func(depth int) any {
		switch kind := r.IntN(6); {
		case depth == 0 || kind == 0:
			return []any{"COMBO", "shared.safetensors", 1, nil, spellings[r.IntN(len(spellings))]}[r.IntN(5)]
		case kind == 1:
			return []any{[]string{"COMBO", workflow.TypeGroup, "COMFY_DYNAMICCOMBO_V3", "COMFY_NEXT_V4"}[r.IntN(4)], value(depth - 1)}
		case kind == 2:
			return []any{value(depth - 1), value(depth - 1), value(depth - 1)}
		}
		return map[string]any{keys[r.IntN(len(keys))]: value(depth - 1), keys[r.IntN(len(keys))]: value(depth - 1)}
	}
	for range 300 {
		classes := fmt.Sprintf(`{"N": {"input": {"required": {"odd": %s, "plain": [["kept"]]}}, "extra": %s}}`, rawjson.Encode(value(7)), rawjson.Encode(value(3)))
		d, _ := siftClasses(t, classes)
		class, _ := d.Info.Class("N")
		plain, _ := class.Input("plain")
		got := string(d.Info.Marshal())
		if !json.Valid([]byte(got)) || strings.Contains(got, "secret") || strings.Contains(got, "ann") || !slices.Equal(plain.OptionNames(), []string{"kept"}) {
			t.Fatalf("%s\nbecame %s", classes, got)
		}
	}
}

func TestRedactionKeepsTheRestOfAnInput(t *testing.T) {
	for _, tt := range []struct{ input, want, owned string }{
		{`["COMBO",{"options":[MODEL,"a"],"default":MODEL,"tooltip":MODEL,"min":1}]`, `["COMBO",{"options":["a"],"tooltip":"","min":1}]`, "N.x=secret.safetensors"},
		{`[[{"content":MODEL,"title":"secret"},{"content":"a"}]]`, `[[{"content":"a"}]]`, ""},
		{`[["gw-files-own-secret","a"]]`, `[["a"]]`, "N.x=secret"},
		{`["COMFY_NEXT_V4",{"rows":[{"optional":{"f":[[MODEL]]}}]}]`, `["COMFY_NEXT_V4",{"rows":[{"optional":{"f":[[]]}}]}]`, "N.x.f=secret.safetensors"},
	} {
		d, owned := siftClasses(t, `{"N":{"input":{"required":{"x":`+strings.ReplaceAll(tt.input, "MODEL", `"`+annsModel+`"`)+`}}}}`)
		if got := string(d.Info.Marshal()); !strings.Contains(got, `"x":`+tt.want) || strings.Join(owned, " ") != tt.owned {
			t.Errorf("%s became %s, and the owner has %q", tt.input, got, owned)
		}
	}
}

func TestClassThatStillNamesAnOwnerIsWithheld(t *testing.T) {
	d, _ := siftClasses(t, fmt.Sprintf(`{"Folders": {"input": {"required": {"x": [[%q]]}}}, %q: {}, "Fine": {}}`, annsRoom, "Load "+annsModel))
	if !slices.Equal(d.Info.Names(), []string{"Fine"}) || !slices.Equal(d.Withheld, []string{"Folders", "Load …"}) {
		t.Errorf("kept %q and withheld %q", d.Info.Names(), d.Withheld)
	}
}

func TestNestedListsOfferEveryMachinesModels(t *testing.T) {
	var voices []inventory.Voice
	for _, model := range []string{"a.safetensors", `film\b.safetensors`} {
		d, _ := siftClasses(t, fmt.Sprintf(`{"N": {"input": {"required": {"rows": [%q, {"template": {"required": {"f": [[%q]]}}}]}}}}`, workflow.TypeGroup, model))
		voices = append(voices, inventory.Voice{Says: []*inventory.Description{d}})
	}
	class, _ := inventory.JoinNestedModels(inventory.Agree(voices).Info, voices).Class("N")
	if in, _ := class.Input("rows.2.f"); !slices.Equal(in.OptionNames(), []string{"a.safetensors", "film/b.safetensors"}) {
		t.Errorf("got %q", in.OptionNames())
	}
}
