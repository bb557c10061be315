package templates_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestOnlySHA256HashesAreUsed(t *testing.T) {
	sum := strings.Repeat("ab", 32)
	for fields, want := range map[string]string{
		`"hash":"` + sum + `","hash_type":"SHA256"`:                   sum,
		`"hash":"` + strings.ToUpper(sum) + `","hash_type":"sha-256"`: sum,
		`"hash":"sha256:` + sum + `"`:                                 sum,
		`"hash":"` + sum + `","hash_type":"blake3"`:                   "",
		`"hash":"blake3:` + sum + `"`:                                 "",
		`"hash":"` + sum + `"`:                                        "",
		`"hash":"abab","hash_type":"SHA256"`:                          "",
		`"hash":7,"hash_type":null`:                                   "",
	} {
		list := `"models":[{"name":"a.pt","directory":"unet","url":"https://x.test/a",` + fields + `}]`
		for _, workflow := range []string{
			`{"nodes":[{"type":"UNETLoader","widgets_values":["a.pt"],"properties":{%s}}]}`,
			`{"nodes":[{"type":"UNETLoader","widgets_values":["a.pt"]}],%s}`,
			`{"nodes":[{"type":"PackLoader","widgets_values":["a.pt"]}],%s}`,
			`{"nodes":[{"type":"UNETLoader","widgets_values":["a.pt"],"properties":{"models":[{"name":"a.pt","directory":"unet","url":"https://x.test/a"}]}}],%s}`,
		} {
			synctest.Test(t, func(t *testing.T) {
				text := fmt.Sprintf(workflow, list)
				got := load(t, text).Now().Sources("video", templates.Model{Folder: "diffusion_models", Name: "a.pt"})
				if !slices.Equal(got, []templates.Source{{Link: "https://x.test/a", SHA256: cluster.Ref(want)}}) {
					t.Errorf("%s gives %v, want the checksum %q", text, got, want)
				}
			})
		}
	}
}

func TestModelsInSubfolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := func(value, name, directory string) string {
			return fmt.Sprintf(`{"type":"LoraLoader","widgets_values":[%q],"properties":{"models":[{"name":%q,"directory":%q,"url":"https://x.test/%s"}]}}`, value, name, directory, value[:1])
		}
		set := load(t, `{"nodes":[`+node(`Film\warm.pt`, "Film/warm.pt", "loras")+`,`+node("Video/warm.pt", "warm.pt", `loras\Video`)+`,`+node("warm.pt", "warm.pt", "loras")+
			`,{"type":"Note","widgets_values":["See C:\\notes.txt"]}]}`).Now()
		want := []string{"loras/Film/warm.pt https://x.test/F", "loras/Video/warm.pt https://x.test/V", "loras/warm.pt https://x.test/w"}
		if got := listed(set.Loads); !slices.Equal(got, want) {
			t.Errorf("required: %q", got)
		}
		status := set.Status(func(string) bool { return true }, map[string][]string{"loras": {"Film/warm.pt", `Video\warm.pt`}, "vae": {"warm.pt"}})
		if got := status[0].Models; !slices.Equal(got, []templates.Model{{Folder: "loras", Name: "warm.pt"}}) {
			t.Errorf("missing: %v, want only the one that is in no subfolder", got)
		}
		if served := string(set.ByName["video.json"].Data); !strings.Contains(served, `["Film/warm.pt"]`) || !strings.Contains(served, `C:\\notes.txt`) {
			t.Errorf("the page gets %s", served)
		}
	})
}
