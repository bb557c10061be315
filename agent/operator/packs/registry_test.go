package packs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// managerList has the format of ComfyUI-Manager's extension-node-map.json, and the kinds of overlap
// between packs that it contains.
const managerList = `{
"https://github.com/comfyanonymous/ComfyUI": [["KSampler"], {"title_aux": "ComfyUI"}],
"https://github.com/copier/bundle": [["KSampler", "Seed (rgthree)", "UnetLoaderGGUF", "OnlyInBundle", "Shared"], {"title_aux": "bundle"}],
"https://github.com/rgthree/rgthree-comfy": [["RgthreeSeed"], {"nodename_pattern": " \\(rgthree\\)$", "title_aux": "rgthree's ComfyUI Nodes"}],
"https://github.com/city96/ComfyUI-GGUF": [["UnetLoaderGGUF"], {"preemptions": ["UnetLoaderGGUF", "UnetLoaderGGUFAdvanced"], "title_aux": "ComfyUI-GGUF"}],
"https://github.com/a/broad": [[], {"nodename_pattern": "Hunyuan"}],
"https://github.com/a/wrapper": [["HunyuanVideoSampler", "Shared"], {}],
"https://github.com/a/helper": [[], {"nodename_pattern": "Inspire$"}],
"https://github.com/a/inspire": [["KSampler //Inspire"], {"nodename_pattern": "Inspire$"}],
"https://github.com/a/lookahead": [["Listed"], {"nodename_pattern": "^(?!x)"}],
"https://github.com/a/greedy": [[], {"nodename_pattern": ".*$"}]
}`

func TestLookupUsesPatternsAndPreemptions(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, err := fmt.Fprint(w, managerList); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	registry := Registry{URL: server.URL}
	for classes, want := range map[string]string{
		"Seed (rgthree)":                             "{rgthree-comfy ",
		"Power Lora Loader (rgthree)":                "{rgthree-comfy ",
		"Seed (rgthree),Power Lora Loader (rgthree)": "{rgthree-comfy ",
		"UnetLoaderGGUF":                             "{ComfyUI-GGUF ",
		"UnetLoaderGGUFAdvanced":                     "{ComfyUI-GGUF ",
		"UnetLoaderGGUF,OnlyInBundle":                "{bundle ",
		"HunyuanVideoSampler":                        "{wrapper ",
		"Hunyuan3DMesh":                              "{broad ",
		"KSampler //Inspire":                         "{inspire ",
		"Listed":                                     "{lookahead ",
		"Shared":                                     "Several node packs match",
		"KSampler":                                   "part of ComfyUI itself",
		"Unknown":                                    "No node pack found",
	} {
		if got := fmt.Sprint(registry.Find(t.Context(), "", strings.Split(classes, ","), false)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", classes, got, want)
		}
	}
}
