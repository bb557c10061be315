//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// awaitNote waits for some text in the renting form's advice about a field.
func awaitNote(board *browser.Page, field, text string) {
	board.When(fmt.Sprintf(`[...document.querySelectorAll("dialog[open] :is([data-notes=%s], .outcome)")].some((e) => e.textContent.includes(%q))`, field, text))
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
	account.UseRecordedStock()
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

	openRenting(board)
	const outcome, refusal = `document.querySelector("dialog[open] .outcome")`, `document.querySelector("dialog[open] [role=alert]")`
	setField(board, "Budget", "abc")
	board.When(outcome + `.dataset.tone === "hold" && ` + outcome + `.innerText.includes('"abc"')`)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.When("!" + refusal + ".hidden")
	setField(board, "Budget", "300 AUD")
	board.When(refusal + ".hidden")
	setField(board, "Exchange rate", "0.6")
	awaitNote(board, "rate", "you may mean 1.67")
	unfoldAll(board)
	awaitNote(board, "price", "Suggested: 1.38 AUD")
	awaitNote(board, "stock", "A class would get 1 × H100 now.")
	awaitNote(board, "stock", "about 11 min to download 61 GB")
	awaitFields(board, "", "6")
	setField(board, "Exchange rate", "1.65")
	awaitNote(board, "stock", "Each costs 3.34 AUD per hour.")
	keepBoth(board, "renting-recommended-type", "[data-types=tried]")
	keepBoth(board, "renting-recommended-machines", "[name=max]")
	look(t, board, "renting-recommended")

	setField(board, "Highest price", "1.60 EUR")
	awaitNote(board, "stock", "These types are sold out in FIN-02. In stock on demand: 1 × RTX 6000 Ada in FIN-03")
	setField(board, "Shared volume", "")
	awaitNote(board, "stock", "A class would get")
	board.WaitText("FIN-01, FIN-03")

	unfoldAll(board)
	board.Text(`document.querySelector("dialog[open] [name=spot]").click(), ""`)
	setField(board, "Number of machines", "3")
	setField(board, "GPU type", "1A100.40S.22V")
	awaitNote(board, "type1", "your largest model is 43 GB, and it has 40 GB of GPU memory")
	keepBoth(board, "renting-advanced", "[data-notes=type1]")
	confirm(t, board)
	awaitFigure(board, "Budget", "300.00 AUD")
	awaitFigure(board, "Machines", "3")

	beginStep(t, board, "rehearsal", "Rehearse")
	board.WaitText("1 × A100 40GB is probably too small")
	account.RequireClean(t)
}

func TestSettingsWithoutAPriceWidenOnlyWhenTheOfferIsAccepted(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a, board := startWithoutGPU(t, rented.NewAccount(t))
	turnOn := exec.CommandContext(t.Context(), e2e.Binary(t), "rent", "on", "--budget=50 EUR", "--max=1", "--types=1H200.141S.44V", "--volume=models", "--state-dir", a.StateDir)
	if out, err := turnOn.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	open := func(verb string) {
		board.Text(`import("./js/verbs/renting.js").then((verbs) => verbs.` + verb + `()).then(() => "")`)
		awaitNote(board, "stock", "A class would get 1 × H200")
	}
	save := func(price int64) {
		t.Helper()
		confirm(t, board)
		var plan status.Plan
		(&story{agent: a}).admin(t, "/api/plan", &plan)
		if r := plan.Renting; r.MaxPrice.Hour != price || r.MaxMachines != 2 || fmt.Sprint(r.Types) != "[1H200.141S.44V]" || r.Location != "FIN-02" {
			t.Fatalf("got %+v, want the same type and location, and the price %d", r.RentingSettings, price)
		}
	}
	const toggleOffer = `document.querySelector("dialog[open] .widen input").click(), ""`

	open("rentingSettings")
	board.WaitText("a class gets no GPU if your chosen types sell out in FIN-02")
	keepBoth(board, "renting-offer", "dialog .widen")
	board.Text(toggleOffer)
	awaitNote(board, "stock", "rents elsewhere")
	board.Text(toggleOffer)
	setField(board, "Number of machines", "2")
	save(0)

	open("widenRenting")
	save(3_300_000)
	open("widenRenting")
	setField(board, "Highest price", "")
	save(0)
	quiet(t, board)
}
