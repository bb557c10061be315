package gateway_test

import (
	"archive/zip"
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Keys that nobody but their owner may get. All contain keyMark, which survives changes of case and punctuation.
const (
	keyMark    = "plantedsecret"
	fieldKey   = "field" + keyMark + "01"
	wiredKey   = "wired" + keyMark + "02" // from ComfyUI's string node
	packKey    = "pack" + keyMark + "03"  // from a node pack's
	promptKey  = "sk-" + keyMark + "0123456789"
	settingKey = "setting" + keyMark
)

// Keys that are not removed.
const (
	noteKey    = "unknown-format-in-a-note"
	printedKey = "unknown-format-in-an-error"
	fileKey    = embedded
)

// keyExceptions are those of deploy/guide/security.md, with every route on which a viewer gets such a key. Its last
// one, a copy that a participant has already saved, is that participant's own document and needs no route.
var keyExceptions = map[string][]string{
	noteKey: {
		"GET /userdata/{file}", "GET /queue", "GET /history", "GET /history/{id}", "GET /jobs/{id}", "GET /api/workflow_templates/{pack}/{file}",
		"GET /workshop/takes/{take}/workflow", "GET /workshop/takes/home.zip",
	},
	fileKey: {
		"GET /view", "GET /api/v2/assets/{id}/content", "GET /workshop/takes/home.zip",
	},
	printedKey: {
		"GET /ws", "GET /history", "GET /history/{id}", "GET /jobs", "GET /jobs/{id}", "GET /api/v2/jobs/{id}", "GET /workshop/failures",
		"GET /workshop/dailies",
	},
}

// routesWithKeys give the owner a planted key, which shows that the test's data reaches them.
var routesWithKeys = []string{
	"GET /ws", "GET /settings", "GET /settings/{id}", "GET /userdata/{file}", "GET /queue", "GET /history", "GET /history/{id}", "GET /jobs", "GET /jobs/{id}",
	"GET /api/v2/jobs/{id}", "GET /api/v2/jobs/{id}/workflow", "GET /api/workflow_templates/{pack}/{file}",
	"GET /workshop/desk", "GET /workshop/takes", "GET /workshop/takes/{take}", "GET /workshop/takes/{take}/workflow", "GET /workshop/new",
	"GET /workshop/takes/home.zip", "GET /workshop/cut", "GET /workshop/cut/clips/{id}", "GET /workshop/cut/export.zip",
	"GET /workshop/film", "GET /workshop/files", "GET /workshop/waiting", "GET /workshop/queue", "GET /workshop/failures", "GET /workshop/dailies",
}

const keyClasses = `{
"Provider": {"input": {"required": {"prompt": ["STRING", {"multiline": true}], "api_key": ["STRING", {}], "access_token": ["STRING", {}], "secret": ["STRING", {}], "steps": ["INT", {}]}}, "output": ["IMAGE"], "python_module": "custom_nodes.provider"},
"PrimitiveString": {"input": {"required": {"value": ["STRING", {}]}}, "output": ["STRING"], "python_module": "comfy_extras.nodes_primitive"},
"Text Box": {"input": {"required": {"text": ["STRING", {}]}}, "output": ["STRING"], "python_module": "custom_nodes.provider"},`

const (
	promptWithKeys = `{"1":{"class_type":"Provider","inputs":{"prompt":"` + promptKey + ` heavy rain","api_key":"` + fieldKey + `","access_token":["2",0],"secret":["3",0],"steps":7}},
"2":{"class_type":"PrimitiveString","inputs":{"value":"` + wiredKey + `"}},"3":{"class_type":"Text Box","inputs":{"text":"` + packKey + `"}},
"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"shot"}}}`

	workflowWithKeys = `{"id":"keys","version":0.4,"nodes":[
{"id":1,"type":"Provider","inputs":[{"name":"access_token","type":"STRING","widget":{"name":"access_token"},"link":2},{"name":"secret","type":"STRING","widget":{"name":"secret"},"link":3}],
"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":["` + promptKey + ` heavy rain","` + fieldKey + `","","",7]},
{"id":2,"type":"PrimitiveString","outputs":[{"name":"STRING","type":"STRING","links":[2]}],"widgets_values":["` + wiredKey + `"]},
{"id":3,"type":"Text Box","outputs":[{"name":"STRING","type":"STRING","links":[3]}],"widgets_values":["` + packKey + `"]},
{"id":4,"type":"Note","widgets_values":["` + noteKey + `"]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["shot"]}],
"links":[[1,1,0,9,0,"IMAGE"],[2,2,0,1,2,"STRING"],[3,3,0,1,3,"STRING"]]}`

	printedKeys = "rejected " + fieldKey + ", " + wiredKey + ", " + promptKey + " and " + printedKey
)

// keyWorld is a workshop in which bob has keys in everything that can hold one.
type keyWorld struct {
	*world
	b       belongings
	view    string              // the viewing link
	targets map[string][]string // by route, in addition to those in law
	sockets map[bool]*page      // by whether it is the viewer's
}

func (w *keyWorld) queueWithKeys(id string) {
	w.t.Helper()
	// The name gives the shot a title like those that earlier releases took from a prompt.
	extra := `{"workshop":{"name":"S` + promptKey[1:] + ` heavy"},"extra_pnginfo":{"workflow":` + workflowWithKeys + `}}`
	w.post(bob, "/prompt", `{"client_id":"tab","prompt_id":"`+id+`","prompt":`+promptWithKeys+`,"extra_data":`+extra+`}`).want(w.t, 200)
}

// takeNamed finds a take through the viewing link, so that a viewer is the first to fill the caches.
func (w *keyWorld) takeNamed(name string) string {
	w.t.Helper()
	var list struct {
		Takes []struct {
			ID   string
			File files.Place
		}
	}
	w.ask(ask{target: w.view + "/workshop/takes"}).want(w.t, 200).json(w.t, &list)
	for _, take := range list.Takes {
		if take.File.Name == name {
			return take.ID
		}
	}
	w.t.Fatalf("no take is named %s", name)
	return ""
}

func openWithKeys(t *testing.T) *keyWorld {
	t.Helper()
	caps := withPacks(map[string]map[string]string{"rgthree": {"/rgthree/config.js": "config = {}", inventory.RgthreeLogo: "<svg></svg>"}})
	caps.ObjectInfo = json.RawMessage(keyClasses + nodes[1:])
	caps.Subgraphs = map[string]json.RawMessage{"blur": json.RawMessage(`{"data":"{}"}`)}
	caps.Metadata = map[string]json.RawMessage{"checkpoints/sd.safetensors": json.RawMessage("{}"), inventory.KindKey("checkpoints", "sd.safetensors"): json.RawMessage("{}")}
	caps.Previews = map[string]inventory.WebFile{"checkpoints/sd.safetensors": {Type: "image/png", Body: []byte("png")}}
	w := &keyWorld{world: open(t, options{
		visited: true, caps: caps, frontend: map[string]string{"assets/favicon.ico": "icon"}, templates: folder(t, map[string]string{"paid.json": strings.Replace(flowWithKey, plantedKey, fieldKey, 1)}),
		docs: shelf(t, "pages/docs/KSampler/en.md", "# KSampler"), official: shelf(t, "pages/templates/index.json", "[]"),
		packs: func(context.Context, status.Order) (status.Plan, error) { return status.Plan{}, nil },
	})}
	w.allowPack("rgthree")
	w.do(&people.Put{Name: cat, Hash: hashOf(right + " of " + string(cat))})
	w.b, w.view = w.settle(bob), w.look(bob, signin.Identity{})
	b := &w.b
	w.upload(bob, "/upload/image", part{"image", b.named + ".mp4", string(w.sampleVideo("16.mp4")) + b.inside}).want(t, 200)
	w.post(bob, "/userdata/workflows%2F"+b.doc, strings.Replace(workflowWithKeys, `"keys"`, `"saved"`, 1)).want(t, 200)
	large := strings.Replace(workflowWithKeys, `"keys"`, `"large"`+strings.Repeat(" ", files.MaxInline), 1) // stored as a blob
	w.post(bob, "/userdata/workflows%2Flarge.json", large).want(t, 200)
	w.post(bob, "/userdata/provider.conf", "key = "+promptKey).want(t, 200)
	b.setting = "Provider.ApiKey"
	w.post(bob, "/settings/"+b.setting, quoted(settingKey)).want(t, 200)
	w.assign(bob, b.waiting).begin().end(jobs.Failed, "{}", events.ExecutionError(events.ExecutionErrorData{PromptID: b.waiting}), &jobs.Failure{})

	w.sockets = map[bool]*page{true: w.listen(w.view), false: w.stock(bob, "tab")}
	b.ended, b.waiting = "ended", "waiting"
	for _, id := range []string{b.ended, "printed", "failed", b.waiting} {
		w.queueWithKeys(id)
	}
	video, s := savedByComfyUI(t, "video.mp4"), w.assign(bob, b.ended).begin()
	w.do(&files.PutOutputs{User: bob, Prompt: b.ended, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: "rain.mp4", Ref: w.put([]byte(video)), Size: int64(len(video))},
	}})
	s.done("rain.mp4")
	s = w.assign(bob, "printed").begin()
	s.show(events.NewText("1", printedKeys))
	s.say(events.Executed("1", "1", json.RawMessage(`{"text":["`+printedKeys+`"]}`), "printed"))
	s.end(jobs.Done, `{"1":{"text":["`+printedKeys+`"]}}`, events.ExecutionSuccess("printed", 2), nil)
	failure := events.ExecutionErrorData{PromptID: "failed", ExceptionMessage: printedKeys, CurrentInputs: json.RawMessage(`{"secret":["` + packKey + `"]}`)}
	w.assign(bob, "failed").begin().end(jobs.Failed, "{}", events.ExecutionError(failure), &jobs.Failure{Message: jobs.Said(printedKeys)})
	for _, p := range w.sockets {
		p.waitFor("executing failed null")
	}

	// An imported image has no job, so its prompt is read from the file.
	picture := blankPNG(t, 8)
	picture = picture[:33] + textChunk("prompt", promptWithKeys) + textChunk("workflow", workflowWithKeys) + picture[33:] // after the header
	w.do(&files.Adopt{User: bob, Files: []files.File{{Place: files.Place{Area: files.Output, Name: importedImage}, Ref: w.put([]byte(picture)), Size: int64(len(picture)), Created: 1}}})
	imported := w.takeNamed(importedImage)
	b.take = w.takeNamed("rain.mp4")
	w.post(bob, "/workshop/cut/add", idList(b.take)).want(t, 200)
	w.planShots(bob, "A harbour "+promptKey)
	var overnight struct{ ID string }
	w.post(bob, "/workshop/takes/"+b.take+"/daily", `{"changes":[{"node":"1","input":"steps","value":8}]}`).want(t, 200).json(t, &overnight)
	w.do(&dailies.Begin{ID: jobs.ID{User: bob, Prompt: overnight.ID}, Try: 1})
	failure.PromptID = overnight.ID + "-1"
	w.assign(bob, failure.PromptID).begin().end(jobs.Failed, "{}", events.ExecutionError(failure), &jobs.Failure{Message: jobs.Said(printedKeys)})
	b.share = w.share(bob, b.take, `{"class":true,"workflow":true}`).ID
	b.comment = w.comment(cat, b.share, `{"text":"More rain"}`)[0].ID
	w.queueWithKeys("repeat") // leaves a notice that names the shot

	w.targets = map[string][]string{
		"GET /userdata/{file}":                      {"/userdata/workflows%2Flarge.json", "/userdata/provider.conf", filmsDocument},
		"GET /history/{id}":                         {"/history/printed", "/history/failed"},
		"GET /jobs/{id}":                            {"/jobs/printed", "/jobs/failed"},
		"GET /view":                                 {"/view?type=output&filename=rain.mp4"},
		"GET /api/v2/assets/{id}/content":           {"/api/v2/assets/" + assetID("rain.mp4 [output]") + "/content"},
		"GET /api/v2/jobs/{id}":                     {"/api/v2/jobs/failed"},
		"GET /api/v2/jobs/{id}/workflow":            {"/api/v2/jobs/waiting/workflow"},
		"GET /api/workflow_templates/{pack}/{file}": {"/api/workflow_templates/workshop/where_you_were.json", "/api/workflow_templates/workshop/paid.json"},
		"GET /workshop/takes/{take}":                {"/workshop/takes/" + imported},
		"GET /workshop/takes/{take}/workflow":       {"/workshop/takes/" + imported + "/workflow"},
		"GET /workshop/new":                         {"/workshop/new?take=" + imported, "/workshop/new?template=paid", "/workshop/new?template=workflows/large.json"},
		"GET /workshop/cut":                         {"/workshop/cut", "/workshop/cut?versions=1"},
		"GET /workshop/cut/clips/{id}":              {"/workshop/cut/clips/" + b.take},
		"GET /workshop/ui/{file...}":                {"/workshop/ui/desk/js/pages/film.js"},
		"GET /{rest...}":                            {"/scripts/app.js"},

		"GET /api/etn/model_info/{folder}":         {"/api/etn/model_info/checkpoints"},
		"GET /experiment/models/preview/{rest...}": {"/experiment/models/preview/checkpoints/0/sd.safetensors"},
		"GET /view_metadata/{folder}":              {"/view_metadata/checkpoints?filename=sd.safetensors"},
		"GET /global_subgraphs/{id}":               {"/global_subgraphs/blur"},
		"GET /templates/{file...}":                 {"/templates/index.json"},
		"GET /docs/{file...}":                      {"/docs/KSampler/en.md"},
		"GET /rgthree/api/{folder}/img":            {"/rgthree/api/checkpoints/img?file=sd.safetensors"},
	}
	return w
}

// importedImage holds the planted keys in its metadata.
const importedImage = "imported.png"

func textChunk(key, text string) string {
	body := []byte("tEXt" + key + "\x00" + text)
	chunk := append(binary.BigEndian.AppendUint32(nil, uint32(len(body)-4)), body...)
	return string(binary.BigEndian.AppendUint32(chunk, crc32.ChecksumIEEE(body)))
}

// addresses returns where a route has something of bob's, or the workshop's.
func (w *keyWorld) addresses(route string) []string {
	_, pattern, _ := strings.Cut(route, " ")
	switch finds := law[route].finds; {
	case finds != nil:
		return append(finds(w.b), w.targets[route]...)
	case w.targets[route] != nil:
		return w.targets[route]
	}
	return []string{pattern}
}

// contentsOf returns a response's headers and decompressed body, with the names and contents of a ZIP's files.
func contentsOf(t *testing.T, a answer) string {
	t.Helper()
	read := func(r io.Reader, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		raw, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	switch encoding := a.header.Get("Content-Encoding"); {
	case encoding == "" || a.body == "":
	case encoding == "gzip":
		a.body = read(gzip.NewReader(strings.NewReader(a.body)))
	default:
		t.Fatalf("can't look inside the encoding %q", encoding)
	}
	if a.header.Get("Content-Type") != "application/zip" {
		return fmt.Sprint(a.header) + a.body
	}
	z, err := zip.NewReader(strings.NewReader(a.body), int64(len(a.body)))
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprint(a.header)
	for _, f := range z.File {
		if text += "\n" + f.Name; !strings.HasSuffix(f.Name, importedImage) { // files are exported unchanged
			text += "\n" + read(f.Open())
		}
	}
	return text
}

// findKey returns the text around the first planted key, or "".
func findKey(text string) string {
	at := strings.Index(text, keyMark)
	if at < 0 {
		return ""
	}
	return text[max(0, at-100):min(len(text), at+50)]
}

// read returns all that a route gives bob or his viewer.
func (w *keyWorld) read(t *testing.T, route string, viewer bool) (text string) {
	t.Helper()
	if route == "GET /ws" {
		for _, h := range w.sockets[viewer].all() {
			text += string(h.m.Data) + string(h.bin) + "\n"
		}
		return text
	}
	method, _, _ := strings.Cut(route, " ")
	for _, target := range w.addresses(route) {
		for _, encoding := range []string{"identity", "gzip"} {
			q := ask{user: bob, method: method, target: target, header: []string{"Accept-Encoding: " + encoding}}
			if viewer {
				q.user, q.target = "", w.view+target
			}
			a := w.ask(q)
			want := 200
			if viewer && strings.Contains(route, "{share}") { // viewing doesn't extend to shares
				want = 404
			}
			if a.status != want {
				t.Errorf("%s %s: %d %.100q, want %d; give it data in openWithKeys", method, target, a.status, a.body, want)
			}
			text += contentsOf(t, a)
		}
	}
	return text
}

// A viewing link reaches every route below a participant's address, and TestWhoLooksChangesNothing shows that only
// those that read answer it.
func TestViewersGetNoKeysFromAnyRoute(t *testing.T) {
	w := openWithKeys(t)
	for _, route := range w.gw.Routes() {
		switch class := law[route].class; {
		case class == unclassified:
			t.Errorf("%s is not classified in law", route)
			continue
		case class != own && class != shared && route != "GET /workshop/help":
			continue
		}
		before, owners := w.read(t, route, true), w.read(t, route, false)
		viewers := before + w.read(t, route, true)
		if leak := findKey(viewers); leak != "" {
			t.Errorf("%s gives a viewer a key: %q", route, leak)
		}
		if got, want := findKey(owners) != "", slices.Contains(routesWithKeys, route); got != want {
			t.Errorf("%s gives the owner a key: %t, but routesWithKeys says %t", route, got, want)
		}
		if strings.Contains(owners, "heavy") && !strings.Contains(viewers, "heavy") {
			t.Errorf("%s withholds the rest of the prompt from a viewer", route)
		}
		for key, routes := range keyExceptions {
			if got, want := strings.Contains(viewers, key), slices.Contains(routes, route); got != want {
				t.Errorf("%s gives a viewer %s: %t, but keyExceptions says %t", route, key, got, want)
			}
		}
	}
	if leak := findKey(w.ask(ask{target: w.view + "/state"}).want(t, 200).body); leak != "" { // only viewers have this route
		t.Errorf("the viewing's state has a key: %q", leak)
	}

	var again struct {
		ID string `json:"prompt_id"`
	}
	w.post(bob, "/workshop/takes/"+w.b.take+"/again", "{}").want(t, 200).json(t, &again)
	for _, target := range []string{"/jobs/" + again.ID, "/workshop/takes/" + w.b.take, "/workshop/takes/" + w.b.take + "/workflow"} {
		for _, key := range []string{fieldKey, wiredKey, packKey, promptKey} {
			if !strings.Contains(w.get(bob, target).body, key) {
				t.Errorf("after a viewing, the owner's %s lacks %s", target, key)
			}
		}
	}
}

func TestClassmatesGetNoKeysFromAnyRoute(t *testing.T) {
	w := openWithKeys(t)
	check := func(method, target, body string) answer {
		t.Helper()
		a := w.ask(ask{user: cat, method: method, target: target, body: body, header: []string{"Accept-Encoding: gzip"}})
		if text := contentsOf(t, a); findKey(text) != "" || strings.Contains(text, fileKey) {
			t.Errorf("%s %s gives a classmate a key: %q", method, target, findKey(text))
		}
		return a
	}
	socket := w.stock(cat, "tab")
	var copied struct{ Path string }
	check("POST", "/workshop/shared/"+w.b.share+"/copy", "{}").want(t, 200).json(t, &copied)
	if flow := contentsOf(t, check("GET", "/userdata/"+encodeComponent(copied.Path), "")); !strings.Contains(flow, "heavy rain") || !strings.Contains(flow, noteKey) {
		t.Errorf("the copy is %s", flow)
	}
	for _, route := range w.gw.Routes() {
		method, pattern, _ := strings.Cut(route, " ")
		switch class := law[route].class; {
		case class == unclassified:
			t.Errorf("%s is not classified in law", route)
		case pattern == "/workshop/shared/{share}/withdraw": // only for the owner
			check(method, fill(pattern, w.b)[0], "{}").want(t, 403)
		case pattern == "/workshop/shared/{share}/read": // likewise
			check(method, fill(pattern, w.b)[0], "{}").want(t, 404)
		case strings.HasPrefix(pattern, "/workshop/shared"):
			check(method, fill(pattern, w.b)[0], `{"text":"Thanks"}`).want(t, 200)
		case class == own: // the classmate's own lists and exports, which now include the copy
			for _, target := range w.addresses(route) {
				check(method, target, "")
			}
		}
	}
	w.submit(cat, "tab", "last")
	w.assign(cat, "last").begin().done("a.png")
	for _, h := range socket.waitFor("executing last null") {
		if leak := findKey(string(h.m.Data) + string(h.bin)); leak != "" {
			t.Errorf("a classmate's WebSocket gets a key: %q", leak)
		}
	}
}

func TestShotTitlesFromPromptsHaveNoKeys(t *testing.T) {
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(strings.ReplaceAll(keyClasses, "custom_nodes.provider", "nodes") + nodes[1:])
	flow := oneNode("Provider", `"an example","","","",7`)
	w := deskWorld{open(t, options{visited: true, caps: caps, templates: folder(t, map[string]string{"provider.json": flow})})}
	q := w.create(200, `"template":"provider.json","values":[{"node":"1","widget":"api_key","value":"`+fieldKey+`"},
		{"node":"1","widget":"prompt","value":"`+promptKey+` heavy `+fieldKey+` rain"}]`)
	if title := w.job(bob, q.Jobs[0]).Title; title != "Heavy rain" || findKey(q.ShotID) != "" {
		t.Errorf("the job is titled %q, in the shot %q", title, q.ShotID)
	}
}
