package templates_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// load returns a gateway's templates once a single file has settled in its folder.
func load(t *testing.T, text string) *desk {
	d := open(t, nil)
	d.put("video.json", text, 1)
	time.Sleep(5 * time.Second)
	synctest.Wait()
	if d.Now().ByName["video.json"] == nil {
		t.Fatal(d.Problem())
	}
	return d
}

func listed(each func(func(string, templates.Model, string))) (out []string) {
	each(func(_ string, m templates.Model, link string) {
		out = append(out, strings.TrimSpace(m.Folder+"/"+m.Name+" "+link))
	})
	return out
}

func lora(name string, mode int) string {
	return fmt.Sprintf(`{"type":"LoraLoaderModelOnly","mode":%d,"widgets_values":["%s.safetensors",1],
		"properties":{"models":[{"name":"%[2]s.safetensors","directory":"loras","url":"https://x.test/%[2]s"}]}}`, mode, name)
}

func TestModelsOfBypassedNodesAreOptional(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := load(t, `{"nodes":[`+lora("both", 0)+`,`+lora("both", 4)+`,`+lora("muted", 2)+`,{"id":1,"type":"on"},{"id":2,"type":"off","mode":4}],
			"definitions":{"subgraphs":[{"id":"on","nodes":[`+lora("camera", 4)+`]},{"id":"unused","nodes":[`+lora("never", 0)+`]},
			{"id":"off","nodes":[`+lora("fast", 0)+`,{"type":"VAELoader","widgets_values":["unlinked.safetensors"]}]}]}}`).Now()
		if got := listed(set.Loads); !slices.Equal(got, []string{"loras/both.safetensors https://x.test/both"}) {
			t.Errorf("required: %q", got)
		}
		want := []string{"loras/camera.safetensors https://x.test/camera", "loras/fast.safetensors https://x.test/fast", "loras/muted.safetensors https://x.test/muted", "vae/unlinked.safetensors"}
		if got := listed(set.OptionalModels); !slices.Equal(got, want) {
			t.Errorf("optional: %q", got)
		}
		if status := set.Status(func(string) bool { return true }, map[string][]string{"loras": {"both.safetensors"}}); !status[0].Ready {
			t.Errorf("optional models block readiness: %+v", status)
		}
	})
}

// Some official templates were edited in one of their two copies of the values.
func TestTheModelInTheCopyByNameIsRequired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := load(t, `{"nodes":[{"id":1,"type":"UNETLoader","widgets_values":["listed.safetensors","default"],
			"widgets_values_named":{"unet_name":"named.safetensors","weight_dtype":"default"}}]}`).Now()
		if got := listed(set.Loads); !slices.Equal(got, []string{"diffusion_models/named.safetensors"}) {
			t.Errorf("required: %q", got)
		}
	})
}

// subgraphLoader has a subgraph node whose fields, steps and ckpt_name, feed a loader that has other values.
func subgraphLoader(node string) string {
	return `{"id":"old","nodes":[{"id":9,"type":"sub",` + node + `}],"links":[],"definitions":{"subgraphs":[{"id":"sub","name":"Video",
		"inputs":[{"name":"steps","type":"INT"},{"name":"ckpt_name","type":"COMBO"}],"links":[[1,-10,0,1,0],[2,-10,1,1,1]],
		"nodes":[{"id":1,"type":"LTXAVTextEncoderLoader","widgets_values":["gemma.safetensors","inner.safetensors"],
			"inputs":[{"name":"steps","widget":{},"link":1},{"name":"ckpt_name","widget":{},"link":2}]}]}]}}`
}

func TestServedCopyIsRepairedAndNeedsTheModelThatRunSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := load(t, subgraphLoader(`"properties":{"proxyWidgets":[["-1","ckpt_name"],["-1","steps"]]},"widgets_values":["chosen.safetensors",20]`))
		served := d.Now().ByName["video.json"]
		if problem, _ := d.Problem(); problem != "" || !strings.Contains(string(served.Data), `"properties":{},"widgets_values":[20,"chosen.safetensors"]`) {
			t.Errorf("%q, %s", problem, served.Data)
		}
		if got := listed(d.Now().Loads); !slices.Equal(got, []string{"checkpoints/chosen.safetensors", "text_encoders/gemma.safetensors"}) {
			t.Errorf("required: %q", got)
		}
	})
}

func TestTemplateThatCannotBeRepairedIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		problem, _ := load(t, subgraphLoader(`"widgets_values":["chosen.safetensors",20]`)).Problem()
		for _, part := range []string{"video.json opens with values in the wrong fields", `node 9 ("Video")`, `"steps"`, "export it again"} {
			if !strings.Contains(problem, part) {
				t.Errorf("%q does not say %q", problem, part)
			}
		}
	})
}

func TestPageOnlyNodesAreNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := load(t, `{"nodes":[{"id":1,"type":"Linked"},{"id":2,"type":"SetNode"},{"id":3,"type":"GetNode"},{"id":4,"type":"Bookmark (rgthree)"},
			{"id":5,"type":"PageMark"},{"id":6,"type":"Unlinked","properties":{"Node name for S&R":"Unlinked"}}],"links":[[1,1,0,2,0]]}`).Now()
		if got := set.Status(func(string) bool { return false }, nil)[0].Classes; !slices.Equal(got, []string{"Linked", "Unlinked"}) {
			t.Errorf("missing classes: %q", got)
		}
	})
}
