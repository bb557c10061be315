//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/sketch"
)

func TestReservingAWorkerForPaidServices(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway,gpu", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--comfyui-url=sketch"}})
	p := instructor(t, a)
	showPage(p, "machines")
	p.WaitText("GPU 1")
	choose := func(worker, item string) {
		e2e.Until(t, 2*time.Minute, "the menu offers "+item, func() bool {
			press(p, "Actions for "+worker)
			return strings.Contains(p.Read(`document.body.innerText`), item)
		})
		press(p, item)
	}
	choose("mello", "Use for paid services only")
	p.WaitText("mello will receive participants' Comfy.org keys")
	press(p, "Use for paid services")
	p.WaitText("Jobs that only call a paid service run on the machines marked")
	p.WaitText("No GPU is connected")
	keep(p, "paid-services")
	choose("mello", "Use as a GPU")
	p.WaitText("GPU 1")
}

const (
	pricedClass = `"PaidClip": {"output": ["IMAGE"], "api_node": true, "python_module": "comfy_api_nodes.nodes_clip",
"input": {"required": {"scene_1_words": ["STRING", {"multiline": true}], "duration": ["INT", {"min": 1, "max": 15}], "seed": ["INT", {"min": 0, "max": 99999}]}},
"price_badge": {"engine": "jsonata", "depends_on": {"widgets": [{"name": "duration", "type": "INT"}]},
"expr": "widgets.duration = 7 ? {'type': 'range_usd', 'min_usd': 1, 'max_usd': 2, 'format': {'approximate': true}} : widgets.duration = 8 ? {'type': 'usd', 'usd': 0.112, 'format': {'suffix': '/second'}} : widgets.duration = 9 ? {'type': 'text', 'text': 'Token-based'} : {'type': 'usd', 'usd': 0.168 * widgets.duration}"}},`
	pricedTemplate = `{"version":0.4,"nodes":[{"id":1,"type":"PaidClip","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":["A boxing match",5,1,"fixed"]},
{"id":2,"type":"CreateVideo","inputs":[{"name":"images","type":"IMAGE","link":1}],"outputs":[{"name":"VIDEO","type":"VIDEO","links":[2]}],"widgets_values":[24]},
{"id":9,"type":"SaveVideo","inputs":[{"name":"video","type":"VIDEO","link":2}],"widgets_values":["shot","auto","auto"]}],"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,9,0,"VIDEO"]]}`
)

// sketchWithPaidNode returns the address of a ComfyUI that lists a paid node of this class. Sketch lacks that node, so its jobs fail.
func sketchWithPaidNode(t *testing.T, class string) string {
	comfyUI, err := sketch.New(sketch.Config{Dir: t.TempDir()})
	requireOK(t, err)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = comfyUI.Run(t.Context()) // It ends with the test.
	}()
	t.Cleanup(func() { <-stopped })
	withPaidNode := func(info []byte) []byte { return append([]byte("{"+class), info[1:]...) }
	return rewritingProxy(t, comfyUI.URL(), withPaidNode, nil)
}

// openPaidFilm has three shots, and one template with a paid node of this class.
func openPaidFilm(t *testing.T, class, template string) (*e2e.Agent, *browser.Page) {
	browser.Require(t)
	dir := t.TempDir()
	requireOK(t, os.WriteFile(filepath.Join(dir, "paid.json"), []byte(template), 0o600))
	a := start(t, usual, "--templates", dir, "--comfyui-url", sketchWithPaidNode(t, class))
	e2e.Until(t, 2*time.Minute, "the template has a form", func() bool {
		_, _, form, _ := a.Client("user001").Do("GET", "/workshop/new?template=paid.json", nil)
		return strings.Contains(string(form), `"price"`)
	})
	p := deskPage(t, a, "film")
	pasteShots(p, "Harbour: Boats drift\rPier: Gulls take off\rRoof: Rain falls", 3)
	chooseTemplate(p, "paid")
	p.Text(`localStorage.setItem("workshop.comfy_api_key", "a-key"), ""`)
	return a, p
}

func TestPaidTemplateIsLabelled(t *testing.T) {
	t.Parallel()
	a, p := openPaidFilm(t, pricedClass, pricedTemplate)
	const labelled = `document.querySelector("%s [data-template='paid.json']")?.innerText.includes("Paid: needs your own Comfy.org key")`
	p.ClickOn(".prompt-bar .template", 1)
	becomes(t, p, fmt.Sprintf(labelled, ".panel"), "true")
	keep(p, "paid-template-choice")
	p = browser.Open(t, browser.Options{URL: a.URL + "/user002/workshop/film", User: "user002", Password: a.Client("user002").Pass, FrontendLabel: "film"})
	becomes(t, p, fmt.Sprintf(labelled, ".tiles.templates"), "true")
	keep(p, "paid-template-card")
	board := instructor(t, a)
	showPage(board, "templates")
	becomes(t, board, `document.querySelector(".template summary .sub")?.innerText`, "Makes video · Paid: each participant needs their own Comfy.org key")
	keep(board, "paid-template-row")
}

func TestPaidTemplateSaysThatItMakesNoDraft(t *testing.T) {
	t.Parallel()
	a, p := openPaidFilm(t, pricedClass, pricedTemplate)
	a.Client("user001").JSON(t, "POST", "/userdata/workflows%2FClip.json", string(exampleWorkflow(t, "sketch_text_to_video")), nil)
	p.Goto(p.Text("location.href"))
	chooseTemplate(p, "workflows/Clip")
	setDraft(p, true)
	chooseTemplate(p, "paid")
	p.WaitText("Paid workflows can't make drafts")
}

func TestASecondTextIsReviewedBeforeItIsBought(t *testing.T) {
	t.Parallel()
	class := strings.Replace(pricedClass, `"duration": [`, `"motion": ["STRING", {"multiline": true}], "style": ["STRING", {"multiline": true}], "duration": [`, 1)
	a, p := openPaidFilm(t, class, strings.Replace(pricedTemplate, `match",`, `match","The boxer ducks","Keep the colours",`, 1))
	p.Click("^Queue shots$")
	p.Click("^Continue$")
	wait(p, "dialog[open] [name=keep]:invalid:focus")
	p.Click("^Cancel$")
	p.ClickOn(".prompt-bar .go .button", 1)
	becomes(t, p, `document.querySelector("dialog[open] .estimate")?.innerText`, "$0.84 in credits")
	p.ClickOn("dialog[open] [data-yes]", 1)
	wait(p, "dialog[open] [name=keep]:invalid:focus")
	keep(p, "sample-texts")
	p.ClickOn("dialog[open] [name=keep]", 1)
	p.Text(`document.querySelector("dialog[open] textarea").select(), document.querySelector("dialog[open] textarea").focus(), ""`)
	p.Type("The tide turns")
	p.ClickOn("dialog[open] [data-yes]", 1)
	wait(p, "[data-job=failed]")
	_, _, history, err := a.Client("user001").Do("GET", "/history", nil)
	requireOK(t, err)
	if got := string(history); strings.Contains(got, "box") || !strings.Contains(got, "The tide turns") || !strings.Contains(got, "Keep the colours") {
		t.Errorf("the history is %s", got)
	}

	p.Goto(p.Text("location.href"))
	selectShot(p, "Pier")
	queueFromBar(p) // It doesn't ask again.

	board := instructor(t, a)
	showPage(board, "queue")
	board.Click("^Finished")
	board.WaitText("Paid service, on ")
}

func TestThePriceBesideQueueFollowsTheForm(t *testing.T) {
	t.Parallel()
	_, p := openPaidFilm(t, pricedClass, pricedTemplate)
	const price = `document.querySelector(".go .estimate b")?.innerText`
	becomes(t, p, price, "$0.84 in credits")
	becomes(t, p, `String(document.querySelectorAll(".prompt-bar [name=draft]").length)`, "0")
	becomes(t, p, `document.querySelector("#comfyui svg").dataset.icon`, "flow")
	keep(p, "price")
	p.Click("^Queue shots$")
	becomes(t, p, `document.querySelector(".dialog .estimate b")?.innerText`, "$2.52 in credits")
	keep(p, "price-of-a-list")
	p.Click("^Cancel$")
	for _, step := range [][3]string{
		{"[name=count]", "2", "$1.68 in credits"},
		{".quick [type=number]", "7", "About $2.00–$4.00 in credits"},
		{".quick [type=number]", "8", "$0.112 per second in credits"},
		{".quick [type=number]", "9", "Price unknown"},
		{".quick [type=number]", "10", "$3.36 in credits"},
		{"[placeholder=Random]", "3", "Up to $3.36 in credits"},
	} {
		p.Text(fmt.Sprintf(`{
			const input = Object.assign(document.querySelector(".prompt-bar %s"), { value: %q });
			for (const type of ["input", "change"]) input.dispatchEvent(new Event(type, { bubbles: true }));
		} ""`, step[0], step[1]))
		becomes(t, p, price, step[2])
	}

	queueFromBar(p)
	clickInView(p, `[data-job=failed] [aria-label^=Retry]`)
	becomes(t, p, `document.querySelector("dialog[open] b")?.innerText`, "Up to $1.68 in credits")
	keep(p, "price-of-a-retry")
}

func TestAddingAMachineForPaidServices(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	hall := e2e.Hall(t)
	p := instructor(t, e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Args: []string{"--comfyui-source=file://" + t.TempDir()}}))
	p.Text(`import("./js/verbs/do.js").then(async ({ ask }) => {
		await ask({ text: "Ann Lee\nBen Roy\nCleo Fox" }, "api/people");
		await ask({ verb: "comfyui/switch", name: "0.33.0" }, "api/plan"); // It resends paid requests.
		return "";
	})`)
	showPage(p, "people")
	p.WaitText("Cleo Fox")
	showPage(p, "machines")
	chooseFrom(p, "Add a machine", "For paid services")
	p.WaitText("It receives participants' Comfy.org keys")
	p.WaitText("only runs 5 calls at once")
	const warns = `String(document.querySelector("dialog[open]").innerText.includes("resends a paid request"))`
	becomes(t, p, warns, "true")
	becomes(t, p, `document.querySelector("dialog[open] [type=number]").value`, "3")
	keep(p, "paid-machine-dialog")
	p.Click("^Generate setup script$")
	p.WaitText("--paid-workers=3")
	becomes(t, p, warns, "false")
	keep(p, "paid-machine-script")
	pass := regexp.MustCompile(`COMFYUME_PAID_PASS=\d\S+`).FindString(p.Text(`document.querySelector("dialog[open]").textContent`))
	p.Type(kb.Escape)

	var urls []string
	for range 3 {
		comfy, err := sketch.New(sketch.Config{Dir: t.TempDir(), Addr: "127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			_ = comfy.Run(t.Context()) // It ends with the test.
		}()
		t.Cleanup(func() { <-stopped })
		urls = append(urls, comfy.URL())
	}
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "cpu", Args: []string{"--paid-workers=3", "--comfyui-url=" + strings.Join(urls, ",")}, Env: []string{pass}})
	p.WaitText("Paid services only: 0 of 3 workers busy")
	keep(p, "paid-machine")
	press(p, "cpu")
	p.WaitText("cpu/2")
	keep(p, "paid-machine-expanded")
}
