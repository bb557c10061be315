package gateway_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"image"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const editingZIP = "/workshop/cut/export.zip"

type trim struct {
	id      string
	in, out int64
}

func fileContents(t testing.TB, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// blankPNG returns a different image for each width.
func blankPNG(t testing.TB, width int) string {
	t.Helper()
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, width, 8))); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func (w *world) putUpload(name, content string) {
	w.t.Helper()
	w.do(&files.PutInput{User: ann, Place: files.PlaceOf(files.Input, name), Ref: w.put([]byte(content)), Size: int64(len(content)), Overwrite: true})
}

// cutSource returns the ID by which ann's cut names a file.
func (w *world) cutSource(name string) string {
	w.t.Helper()
	var page struct{ Sources []take }
	w.get(ann, "/workshop/cut").want(w.t, 200).json(w.t, &page)
	i := slices.IndexFunc(page.Sources, func(s take) bool { return s.File.Filename == name })
	if i < 0 {
		w.t.Fatalf("%s is not among %v", name, page.Sources)
	}
	return page.Sources[i].ID
}

func (w *world) saveTrims(title string, trims ...trim) {
	w.t.Helper()
	var page struct{ Revision string }
	w.get(ann, "/workshop/cut").want(w.t, 200).json(w.t, &page)
	clips := make([]map[string]any, len(trims))
	for i, t := range trims {
		w.get(ann, "/workshop/cut/clips/"+t.id).want(w.t, 200).json(w.t, &clips[i])
		clips[i]["in"], clips[i]["out"] = t.in, t.out
	}
	body, err := json.Marshal(map[string]any{"title": title, "clips": clips, "revision": page.Revision})
	if err != nil {
		w.t.Fatal(err)
	}
	w.post(ann, "/workshop/cut", string(body)).want(w.t, 200)
}

func TestExportForEditingTagsColourAndResumes(t *testing.T) {
	w := openClass(t)
	if refusal := w.get(ann, editingZIP+"?check=1").want(t, 404).body; !strings.Contains(refusal, "no clips yet") {
		t.Errorf("an empty cut gives %s", refusal)
	}
	original := fileContents(t, "../internal/mediafile/testdata/colour/save-video-1088.mp4")
	w.saveFiles("p1", `{"id":"a"}`, "a.mp4", original)
	w.putUpload("雨 #1?.PNG", blankPNG(t, 1))
	w.putUpload("雨 #1_.PNG", blankPNG(t, 2))
	clip := w.cutSource("a.mp4")
	w.saveTrims(`Été/"1"`, trim{clip, 0, 1}, trim{w.cutSource("雨 #1?.PNG"), 0, 24}, trim{w.cutSource("雨 #1_.PNG"), 0, 24}, trim{clip, 0, 1})

	zip := w.unzipped(ann, editingZIP)
	names := slices.Sorted(maps.Keys(zip))
	want := regexp.MustCompile(`^Cut.edl Sources.html content.otio (media/1_\w{6}\.png ){2}(media/\w+_take_1_\w{6}\.mp4) version.txt$`)
	found := want.FindStringSubmatch(strings.Join(names, " "))
	if found == nil {
		t.Fatalf("the ZIP has %q", names)
	}
	tagged := zip[found[2]]
	if d, err := mediafile.Describe(t.Context(), strings.NewReader(tagged), int64(len(tagged))); err != nil || d.Colour.Matrix != 6 {
		t.Errorf("the exported video is %+v, %v", d, err)
	}
	if w.carried(ann, "")["Takes/Not saved/001 a.mp4"] != original {
		t.Error("Download all lacks the original bytes")
	}
	whole := w.get(ann, editingZIP).want(t, 200)
	if got := whole.header.Get("Content-Disposition"); got != "attachment; filename*=utf-8''%C3%89t%C3%A9__1_%20for%20editing.zip" {
		t.Errorf("the download is called %s", got)
	}
	at := strings.Index(whole.body, tagged) + len(tagged)/2
	rest := w.ask(ask{user: ann, target: editingZIP, header: []string{fmt.Sprintf("Range: bytes=%d-", at), "If-Range: " + whole.header.Get("Etag")}}).want(t, 206)
	if rest.body != whole.body[at:] {
		t.Error("a download that resumes inside a tagged video gets other bytes")
	}
	w.get(bob, editingZIP).want(t, 404)
}

func TestTimelinesLeaveOutPrivateNotesUnlessAsked(t *testing.T) {
	w := openClass(t)
	w.saveFiles("p1", `{"id":"a"}`, "a.mp4", fileContents(t, "internal/media/clipinfo/testdata/24-stereo.mp4"))
	id := w.takes(ann)[0].ID
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+id+`"],"mark":"star"}`).want(t, 200)
	w.post(ann, "/workshop/takes/note", `{"id":"`+id+`","note":"my note"}`).want(t, 200)
	share := w.share(ann, id, `{"class":true}`)
	w.comment(bob, share.ID, `{"text":"open comment","at_ms":1000}`)
	w.comment(bob, share.ID, `{"text":"private comment","at_ms":1000,"private":true}`)

	for _, query := range []string{"?", "?notes=1"} {
		editing, home, some := w.unzipped(ann, editingZIP+query), w.carried(ann, query), w.carried(ann, query+"&only="+id)
		for _, text := range []string{
			editing["content.otio"], editing["Cut.edl"], home["Starred films.otio"], home["Starred films.edl"], some["Starred films.otio"], some["Starred films.edl"],
		} {
			asked := query != "?"
			if !strings.Contains(text, "open comment") || strings.Contains(text, "my note") != asked || strings.Contains(text, "private comment") != asked {
				t.Errorf("with %s a timeline is\n%s", query, text)
			}
		}
		if page := editing["Sources.html"]; strings.Contains(page, "my note") || strings.Contains(page, " comment") || page == "" {
			t.Errorf("with %s the Sources page is\n%s", query, page)
		}
	}
	looked := readable(t, w.ask(ask{method: "GET", target: w.look(ann, signin.Identity{}) + editingZIP + "?notes=1"}).want(t, 200))
	if strings.Contains(looked, "my note") || strings.Contains(looked, "private comment") {
		t.Error("an instructor who views the workspace gets private notes")
	}
}

func TestDownloadAllListsEveryStarredClipUntilTheCutIsEdited(t *testing.T) {
	w := openClass(t)
	clip := fileContents(t, "internal/media/clipinfo/testdata/24-stereo.mp4")
	for i, name := range []string{"z1.mp4", "a.mp4", "z2.mp4"} {
		w.saveFiles(fmt.Sprint("p", i), `{"id":"`+name[:1]+`"}`, name, clip)
		w.post(ann, "/workshop/takes/mark", `{"ids":["`+w.cutSource(name)+`"],"mark":"star"}`).want(t, 200)
	}
	listed := func() string {
		return strings.Join(regexp.MustCompile(`(?m)NAME: .*|NOT LISTED: .*`).FindAllString(w.carried(ann, "")["Starred films.edl"], -1), "|")
	}
	if got := strings.Split(listed(), "|"); len(got) != 3 || !strings.Contains(listed(), "NAME: 001 z1.mp4|NAME: 002 z2.mp4") {
		t.Errorf("the EDL lists %s", got)
	}
	w.saveTrims("Film", trim{w.cutSource("z2.mp4"), 0, 5}, trim{w.cutSource("a.mp4"), 0, 5})
	if got := listed(); got != "NAME: 002 z2.mp4|NAME: 001 a.mp4|NOT LISTED: Takes/Not saved/001 z1.mp4 (not in the cut)" {
		t.Errorf("the EDL lists %s", got)
	}
}

func TestTimelinesUseOvernightFinals(t *testing.T) {
	w := openClass(t)
	draft := w.videoTake("draft", "alley", "", "16.mp4")
	w.post(ann, "/workshop/takes/mark", idList(draft)).want(t, 200)
	w.post(ann, "/workshop/takes/"+draft+"/daily", `{"changes":[{"node":"1","input":"width","value":128}]}`).want(t, 200)
	var list struct{ Dailies []struct{ ID string } }
	w.get(ann, "/workshop/dailies").json(t, &list)
	w.do(&dailies.Begin{ID: jobs.ID{User: ann, Prompt: list.Dailies[0].ID}, Try: 1})
	until := fmt.Sprint("?until=", w.takes(ann)[0].At)
	final := w.finishWithVideo(list.Dailies[0].ID+"-1", "", "24-stereo.mp4")

	// Only the final has audio. An export that began before it was made keeps the draft.
	for target, want := range map[string]string{
		editingZIP: "AX       AA/V", "/workshop/takes/home.zip": "AX       AA/V", "/workshop/takes/home.zip?only=" + draft + "," + final: "AX       AA/V",
		"/workshop/takes/home.zip" + until: "AX       V", "/workshop/takes/home.zip?mark=star": "AX       V",
	} {
		zip := w.unzipped(ann, target)
		if edl := zip["Cut.edl"] + zip["Starred films.edl"]; !strings.Contains(edl, "001  "+want) || strings.Contains(edl, "\n002") {
			t.Errorf("%s has the EDL\n%s", target, edl)
		}
	}
}

// makeStill runs a job of ann's, in a shot of the same name, that saves NAME.png from node 1.
func (w *world) makeStill(name, nodes, content string) {
	w.t.Helper()
	w.post(ann, "/userdata/workflows%2F"+name+".json", `{"id":"`+name+`","nodes":[]}`).want(w.t, 200)
	w.post(ann, "/prompt", promptBody(name, "{"+nodes+","+saveNode+"}", annsKey+`,"extra_pnginfo":{"workflow":{"id":"`+name+`","nodes":[]}}`)).want(w.t, 200)
	s := w.assign(ann, name).begin()
	w.do(&files.PutOutputs{User: ann, Prompt: name, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: name + ".png", Ref: w.put([]byte(content)), Size: int64(len(content))},
	}})
	s.done(name + ".png")
}

func loadNode(id, value string) string {
	return `"` + id + `":{"class_type":"LoadImage","inputs":{"image":` + quoted(value) + `}}`
}

// putFrame stores an upload as a frame that was extracted from a take.
func (w *world) putFrame(name, content string, from lineage.Record) {
	w.t.Helper()
	w.putUpload(name, content)
	record, err := json.Marshal(from)
	if err != nil {
		w.t.Fatal(err)
	}
	w.do(&files.PutDoc{User: ann, Path: lineage.Folder + "/" + string(w.put([]byte(content))) + ".json", Data: record, Size: int64(len(record))})
}

func TestSourcesTraceEachShot(t *testing.T) {
	w := openPaid(t)
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(paidClasses + `
"Edit": {"input": {"required": {"image": ["IMAGE"], "prompt": ["STRING"], "api_key": ["STRING"]}}, "output": ["IMAGE"], "display_name": "Kling Edit", "category": "partner/image/Kling", "python_module": "comfy_api_nodes.nodes_kling", "api_node": true},
"Grain": {"input": {"required": {"image": ["IMAGE"], "model": ["MODEL"]}}, "output": ["IMAGE"], "python_module": "custom_nodes.grain"},` + nodes[1:])
	w.worker("gpu/1", caps)
	w.worker("gpu/0", caps)
	w.until("the nodes are known", func() bool { _, ok := w.gw.Classes().Class("Edit"); return ok })
	w.do(&catalogue.Put{Model: catalogue.Model{
		ID:    catalogue.ID{Folder: "checkpoints", Name: "sd.safetensors"},
		Facts: catalogue.Facts{Licence: catalogue.Licence{Name: "openrail", Link: "https://example.org/sd"}},
	}})

	const prompt = `a <script>alert(1)</script> & a "harbour"`
	w.putUpload("actor.png", blankPNG(t, 1))
	w.makeStill("Harbour", loadNode("2", "actor.png")+`,"1":{"class_type":"Edit","inputs":{"image":["2",0],"prompt":`+quoted(prompt)+`,"api_key":"canary-widget"}}`, blankPNG(t, 2))
	w.makeStill("Quay", loadNode("2", "Harbour.png [output]")+
		`,"3":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"sd.safetensors"}},"1":{"class_type":"Grain","inputs":{"image":["2",0],"model":["3",0]}}`, blankPNG(t, 3))
	w.putFrame("last.png", blankPNG(t, 4), lineage.Record{Take: w.cutSource("Quay.png"), Frame: 47})
	w.makeStill("Boat", loadNode("1", "last.png"), blankPNG(t, 5))
	w.putFrame("old.png", blankPNG(t, 6), lineage.Record{Take: "gone", Label: "Take 9"})
	w.makeStill("Sea", loadNode("1", "old.png"), blankPNG(t, 7))
	// A record is its owner's document, so it can claim that a take was made from itself.
	w.putUpload("loop.png", blankPNG(t, 8))
	w.makeStill("Loop", loadNode("1", "loop.png"), blankPNG(t, 9))
	w.putFrame("loop.png", blankPNG(t, 8), lineage.Record{Take: w.cutSource("Loop.png")})
	var trims []trim
	for _, name := range []string{"Boat", "Harbour", "Sea", "Loop", "actor"} {
		trims = append(trims, trim{w.cutSource(name + ".png"), 0, 48})
	}
	w.saveTrims("<b>Night</b> crossing", trims...)

	page := w.unzipped(ann, editingZIP)["Sources.html"]
	if dir := os.Getenv("COMFYUME_SCREENSHOTS"); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, "Sources.html"), []byte(page), 0o600); err != nil {
			t.Error(err)
		}
	}
	if regexp.MustCompile(`<script|<b>|canary| src=`).MatchString(page) || strings.Count(page, "<article") != 5 {
		t.Errorf("the page has markup, a key, or not five takes:\n%s", page)
	}
	rest := html.UnescapeString(strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page, " ")), " "))
	for _, want := range []string{
		"sd.safetensors openrail https://example.org/sd",
		"Kling Edit (Kling, through Comfy.org) received material for Harbour, take 1",
		"Shot 3 (Boat, take 1) 01:00:00:00", "Prompt unknown", "Made from frame 48 of Quay, take 1 Paid services None",
		"Made from Harbour, take 1 Paid services Unknown for these nodes", "Grain",
		"Made from the upload actor.png · Its origin and licence are unknown.", "image: the upload actor.png prompt: “" + prompt + "”",
		"Shot 1 (Harbour, take 1) 01:00:02:00", "described under Shot 3",
		"frame 1 of Take 9 · Since deleted", "Made from frame 1 of Loop, take 1", "actor.png 01:00:08:00", "An upload.",
	} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("%q is missing from\n%s", want, rest)
		}
		rest = after
	}
}

func TestExportedWorkflowLoadsAResultFromTheInputFolder(t *testing.T) {
	w := openClass(t)
	w.saveFiles("p1", `{"id":"a"}`, "stills/look.png", "the still")
	w.putUpload("look.png", "an upload")
	graph := "{" + loadNode("1", "stills/look.png [output]") + "," + loadNode("2", "look.png") + "," + saveNode + "}"
	route := (&paidWorld{world: w}).makeTake("next", graph, "")
	only := "?only=" + route[strings.LastIndex(route, "/")+1:]
	home := w.carried(ann, only)
	var prompt map[string]struct{ Inputs struct{ Image string } }
	if err := json.Unmarshal([]byte(home["ComfyUI/user/default/workflows/Takes/Not saved/next.json"]), &prompt); err != nil {
		t.Fatal(err, slices.Sorted(maps.Keys(home)))
	}
	for id, want := range map[string]string{"1": "the still", "2": "an upload"} {
		if name := prompt[id].Inputs.Image; home["ComfyUI/input/"+name] != want || strings.Contains(name, "/") {
			t.Errorf("node %s loads %q, which is not %s in the input folder", id, name, want)
		}
	}
	if home["ComfyUI/output/stills/look.png"] != "the still" || strings.Contains(home["Contact sheet.html"], "replaced") {
		t.Error("the output folder lacks the still, or an input is said to be replaced")
	}
	w.putUpload("look.png", "another upload")
	if sheet := w.carried(ann, only)["Contact sheet.html"]; !strings.Contains(sheet, "look.png was replaced") {
		t.Errorf("the contact sheet is %s", sheet)
	}
}
