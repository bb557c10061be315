//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// awaitNote waits for some text in the renting form's advice about a field.
func awaitNote(board *browser.Page, field, text string) {
	board.When(fmt.Sprintf(`document.querySelector("dialog[open] [data-notes=%s]")?.innerText.includes(%q)`, field, text))
}

// awaitFields waits for the renting form's first GPU type and its maximum.
func awaitFields(board *browser.Page, gpuType, machines string) {
	board.When(fmt.Sprintf(`document.querySelector("dialog[open] [name=type1]")?.value === %q && document.querySelector("dialog[open] [name=max]").value === %q`, gpuType, machines))
}

// serveSizes is a model site that only serves the first byte of its files, which have sizes in GB.
func serveSizes(t *testing.T, sizes map[string]int64) string {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		gb, known := sizes[strings.TrimSuffix(path.Base(r.URL.Path), ".safetensors")]
		if !known {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Range", fmt.Sprint("bytes 0-0/", gb*1e9))
		w.WriteHeader(http.StatusPartialContent)
		_, _ = w.Write([]byte{0}) // The client may have gone.
	}))
	t.Cleanup(site.Close)
	return site.URL
}

func TestRentingFormRecommendsForTheTemplates(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	sizes, account := map[string]int64{"harbour_video": 43, "harbour_image": 18}, rented.NewAccount(t)
	account.Env = append(account.Env, "COMFYUME_HUGGINGFACE_URL="+serveSizes(t, sizes))
	account.SetStock("1L40S.20V", "FIN-02", true, false)
	a, board := startWithoutGPU(t, account)
	showPage(board, "templates")
	for name := range sizes {
		loader := strings.ReplaceAll(gatedLoader, "gated", name)
		dropTemplateFiles(t, board, [2]string{name + ".json", strings.Replace(sketchWorkflow(t, name), `"nodes": [`, `"nodes": [`+loader, 1)})
		wait(board, "dialog[open] .template-preview")
		confirm(t, board)
		wait(board, "[data-key="+name+"]")
	}
	e2e.Until(t, classTimeout, "both sizes are known", func() bool {
		var list struct{ Models []struct{ Size int64 } }
		(&story{agent: a}).admin(t, "/api/models", &list)
		return len(list.Models) == 2 && list.Models[0].Size > 0 && list.Models[1].Size > 0
	})

	showPage(board, "machines")
	press(board, "Turn on renting")
	setField(board, "Budget", "300 AUD")
	setField(board, "Exchange rate", "0.6")
	awaitNote(board, "rate", "you may mean 1.67")
	awaitNote(board, "type1", "Switching templates will reload models from disk, because together they total 61 GB.")
	awaitFields(board, "1L40S.20V", "3")
	keepBoth(board, "renting-recommended-type", "[data-notes=type1]")
	keepBoth(board, "renting-recommended-machines", "[data-notes=max]")
	look(t, board, "renting-recommended")

	setField(board, "Exchange rate", "1.65")
	awaitNote(board, "max", "That costs €2.70 (AUD 4.46) per hour.")
	board.Text(`document.querySelector("dialog[open] [name=spot]").scrollIntoView({ block: "center" }), ""`)
	board.ClickOn("dialog[open] [name=spot]", 1)
	awaitFields(board, "1A100.22V", "3") // As a spot machine, the L40S is sold out where the shared volume is.
	setField(board, "GPU type", "1V100.6V")
	awaitNote(board, "type1", "your largest model is 43 GB, and it has 16 GB of GPU memory")
	confirm(t, board)
	board.WaitText("a budget of 300.00 AUD (181.82 EUR)")
	board.WaitText("Renting is on: up to 3 machines")

	showPage(board, "checklist")
	press(board, "Try it on a GPU")
	board.WaitText("Recommended: 1 × A100 80GB")
	board.WaitText("1 × Tesla V100 is probably too small")
	account.RequireClean(t)
}
