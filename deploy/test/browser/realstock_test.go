//go:build real

package browser_test

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// The catalogue's local video templates reach the Film page without Prepare. The workshop's copy of each converts to
// the prompt that ComfyUI's own page makes of the original.
func TestRealStockTemplatesNeedNoPrepare(t *testing.T) {
	const maxDeclined = 3
	browser.Require(t)
	all := localVideoTemplates(t)
	comfyUI, info, templateDir := startComfyUIFor(t, all)
	c := startWithTemplates(t, templateDir, comfyUI).Client("user001")
	p := openOwnFrontend(t, comfyUI)

	var onFilm, equal int
	for _, name := range slices.Sorted(maps.Keys(all)) {
		var form struct{ Declined string }
		if c.JSON(t, "GET", "/workshop/new?template="+url.QueryEscape(name+".json"), nil, &form); form.Declined != "" {
			t.Logf("declined: %s: %s", name, form.Declined)
			continue
		}
		onFilm++
		ours, err := saved.ExactPrompt([]byte(userdata(t, c, name)), info)
		if differences := promptDifferences(ours, pagePrompts(t, p, withoutLinks(all[name]), nil)...); err != nil || len(differences) > 0 {
			t.Errorf("%s: %v\n%s", name, err, strings.Join(differences, "\n"))
			continue
		}
		equal++
	}
	fmt.Printf("stock templates=%d on_film=%d equal=%d\n", len(all), onFilm, equal)
	if onFilm < len(all)-maxDeclined {
		t.Errorf("more than %d templates need Prepare", maxDeclined)
	}
}
