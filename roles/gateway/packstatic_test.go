package gateway_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
)

// withPacks returns a description in which each pack has one script and the given static files.
func withPacks(static map[string]map[string]string) *inventory.Capabilities {
	caps := abilities()
	caps.Extensions, caps.Web = nil, map[string]inventory.WebFile{}
	for pack, files := range static {
		script := "/extensions/" + pack + "/a.js"
		caps.Extensions = append(caps.Extensions, script)
		caps.Web[script] = inventory.WebFile{Body: []byte(pack)}
		for at, body := range files {
			caps.Web[inventory.StaticKey(pack, at)] = inventory.WebFile{Body: []byte(body)}
		}
	}
	return caps
}

func (w *world) allowPack(name string) {
	w.t.Helper()
	w.gw.LoadDefinitions(w.t.Context())
	if err := w.gw.AllowPack(w.t.Context(), name, ""); err != nil {
		w.t.Fatal(err)
	}
	w.gw.LoadDefinitions(w.t.Context())
}

func (w *world) wantBody(target, want string) {
	w.t.Helper()
	if got := w.get(ann, target).want(w.t, 200).body; got != want {
		w.t.Errorf("%s is %q, want %q", target, got, want)
	}
}

func TestStaticFilesOfAPackAreServedAsApproved(t *testing.T) {
	const at = "/toolkit/common/menu.js"
	w := open(t, options{visited: true, caps: withPacks(map[string]map[string]string{"tools": {at: "one"}})})
	w.get(ann, at).want(t, 404)
	w.allowPack("tools")
	for _, prefix := range []string{"", "/user001", "/api", "/user001/api"} {
		w.wantBody(prefix+at, "one")
	}
	w.get("", at).want(t, 401)

	w.worker("gpu/0", withPacks(map[string]map[string]string{"tools": {at: "two", "/toolkit/new.js": "new"}}))
	w.gw.LoadDefinitions(t.Context())
	w.wantBody(at, "one")
	w.get(ann, "/toolkit/new.js").want(t, 404)
	w.allowPack("tools")
	w.wantBody(at, "two")

	w.do(&models.SetPack{Name: "tools"})
	w.gw.LoadDefinitions(t.Context())
	w.get(ann, at).want(t, 404)
}

func TestPackCannotAddToRoutesOrToAnotherPack(t *testing.T) {
	files := map[string]string{"/own/a.js": "own"}
	foreign := []string{"/scripts/new.js", "/assets/new.js", "/workshop/new.js", "/extensions/core/new.js", "/extensions/tools/new.js", "/rgthree/api/a/b/c.js", "/new.js"}
	for _, at := range append(foreign, "/scripts/app.js", "/extensions/tools/a.js") {
		files[at] = "replaced"
	}
	w := open(t, options{visited: true, caps: withPacks(map[string]map[string]string{
		"tools": {"/toolkit/menu.js": "tools"}, "greedy": files, "rival": {"/toolkit/menu.js": "rival", "/toolkit/new.js": "rival"},
	})})
	w.allowPack("tools")
	w.allowPack("greedy")
	w.wantBody("/own/a.js", "own")
	w.wantBody("/scripts/app.js", staticFiles()["scripts/app.js"])
	w.wantBody("/extensions/tools/a.js", "tools")
	for _, at := range foreign {
		w.get(ann, at).want(t, 404)
	}
	if err := w.gw.AllowPack(t.Context(), "rival", ""); cluster.CodeOf(err) != cluster.Conflict || !strings.Contains(err.Error(), "pack block tools") {
		t.Errorf("allowing a pack with another's folder: %v", err)
	}
	w.wantBody("/toolkit/menu.js", "tools")
	w.get(ann, "/toolkit/new.js").want(t, 404)
}

// The gateway's route table and the lists that the survey and `pack add` use must agree.
func TestPacksGetNoFolderThatTheGatewayUses(t *testing.T) {
	for _, route := range open(t, options{}).gw.Routes() {
		_, pattern, _ := strings.Cut(route, " ")
		first, _, _ := strings.Cut(pattern[1:], "/")
		if first != "rgthree" && inventory.StaticFolder("/"+first+"/file.js") != "" {
			t.Errorf("a pack may serve files beside %s", route)
		}
		if (first == "rgthree" || first == "vhs") && !inventory.GatewayAnswers(strings.ReplaceAll(pattern, "{folder}", "loras")) {
			t.Errorf("pack add does not know that %s works", route)
		}
	}
}

func TestApprovalByAnEarlierReleaseStaysInForce(t *testing.T) {
	w := open(t, options{visited: true, caps: withPacks(map[string]map[string]string{"tools": {"/toolkit/menu.js": "unapproved"}})})
	const stored = `{"scripts":["/extensions/tools/a.js"],"files":{"/extensions/tools/a.js":"dG9vbHM="}}`
	ref := w.put([]byte(stored))
	w.do(&models.SetPack{Name: "tools", Files: ref})
	w.gw.LoadDefinitions(t.Context())
	w.wantBody("/extensions/tools/a.js", "tools")
	w.get(ann, "/toolkit/menu.js").want(t, 404)

	// A pack without further files has the digest that it had before.
	w.worker("gpu/0", withPacks(map[string]map[string]string{"tools": nil}))
	w.gw.LoadDefinitions(t.Context())
	if !slices.ContainsFunc(w.gw.Packs()[0].Forms, func(f capabilities.PackForm) bool { return f.Files == ref }) {
		t.Errorf("the digest changed: %+v", w.gw.Packs())
	}
}

func TestRgthreeGetsItsSettingsAndLogoFromApprovedFiles(t *testing.T) {
	w := open(t, options{visited: true, caps: withPacks(map[string]map[string]string{"rgthree-comfy": {
		"/rgthree/config.js":  `export const rgthreeConfig = {"log_level": "a=b"}`,
		inventory.RgthreeLogo: `<!DOCTYPE svg><svg fill="currentColor"></svg>`,
	}})})
	w.get(ann, "/rgthree/api/config").want(t, 404)
	w.get(ann, "/rgthree/logo.svg").want(t, 404)
	w.allowPack("rgthree-comfy")
	w.wantBody("/user001/rgthree/api/config", `{"log_level": "a=b"}`)
	w.wantBody("/rgthree/logo_markup.svg?fg=%2393c5fd&cssClass=logo", `<svg class="logo" fill="#93c5fd"></svg>`)
	w.wantBody("/rgthree/logo.svg?fg=%22onload=x&cssClass=%22%3E", `<svg fill="currentColor"></svg>`)
	w.wantBody("/rgthree/api/incompatible-extensions", `{"extensions":[]}`)
	w.post(ann, "/rgthree/api/config", "{}").want(t, 405)
}

func TestRgthreeListsSharedModelsAndTheCallersOwn(t *testing.T) {
	caps := abilities()
	caps.Models["loras"] = []string{"film, noir.safetensors"}
	caps.Metadata = map[string]json.RawMessage{
		"loras/film, noir.safetensors": json.RawMessage(`{"ss_output_name": "<img src=x>", "ss_tag_frequency": "{\"a\": {\"rain\": 1, \"<b>\": 2}, \"b\": {\"rain\": 4}}"}`),
	}
	caps.Previews = map[string]inventory.WebFile{"loras/film, noir.safetensors": {Type: "image/webp", Body: []byte("webp")}}
	w := open(t, options{visited: true, caps: caps})
	w.do(&state.SetLevel{Level: state.Level})
	for _, owner := range []cluster.User{ann, bob} {
		w.do(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Owner: owner, Folder: "loras", Name: string(owner) + ".safetensors"}, Wanted: 1}})
	}
	w.wantBody("/rgthree/api/loras", `["film, noir.safetensors","user001.safetensors"]`)
	var details []struct{ File, ImageLocal string }
	w.get(ann, "/user001/rgthree/api/loras?format=details").want(t, 200).json(t, &details)
	if len(details) != 2 || details[1].File != "user001.safetensors" {
		t.Fatalf("details: %+v", details)
	}
	w.wantBody("/user001/"+details[0].ImageLocal, "webp")
	w.wantBody("/rgthree/api/loras/info?files=user002.safetensors", `{"data":[null],"status":200}`)

	var info struct {
		Data []struct {
			TrainedWords []struct {
				Word  string
				Count int
			}
			Raw map[string]map[string]string
		}
	}
	w.get(ann, "/rgthree/api/loras/info?files=film%2C+noir.safetensors").want(t, 200).json(t, &info)
	got := info.Data[0]
	if words := got.TrainedWords; len(words) != 2 || words[0].Word != "rain" || words[0].Count != 5 || words[1].Word != "&lt;b&gt;" {
		t.Errorf("trained words: %+v", words)
	}
	if name := got.Raw["metadata"]["ss_output_name"]; name != "&lt;img src=x&gt;" {
		t.Errorf("the dialog would insert %q as HTML", name)
	}
}
