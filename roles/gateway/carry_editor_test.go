package gateway_test

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	marks "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// saveFiles runs a job of ann's in the workflow flow, whose node 9 saves contents under a name.
func (w *world) saveFiles(prompt, flow, name string, contents ...string) {
	w.t.Helper()
	w.post(ann, "/prompt", `{"prompt_id":"`+prompt+`","prompt":`+graph("a")+`,"extra_data":{"extra_pnginfo":{"workflow":`+flow+`}}}`).want(w.t, 200)
	s := w.assign(ann, prompt).begin()
	at := files.PlaceOf(files.Output, name)
	put := &files.PutOutputs{User: ann, Prompt: prompt, Worker: "gpu/0", Epoch: 1}
	for i, content := range contents {
		put.Outputs = append(put.Outputs, files.NewOutput{Item: fmt.Sprint("9/images/", i), Area: at.Area, Sub: at.Subfolder, Name: at.Name, Ref: w.put([]byte(content)), Size: int64(len(content))})
	}
	var places []files.Place
	if err := w.do(put).Decode(&places); err != nil {
		w.t.Fatal(err)
	}
	listed, err := json.Marshal(places)
	if err != nil {
		w.t.Fatal(err)
	}
	s.end(jobs.Done, `{"9":{"images":`+string(listed)+`}}`, events.ExecutionSuccess(prompt, 2), nil)
}

func frameContents(n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprint("frame ", i+1))
	}
	return out
}

// takesCSV returns the rows of Takes.csv by column name.
func takesCSV(t *testing.T, home map[string]string) (out []map[string]string) {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(home["Takes.csv"], "\ufeff"))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows[1:] {
		cells := map[string]string{}
		for i, name := range rows[0] {
			cells[name] = row[i]
		}
		out = append(out, cells)
	}
	return out
}

func TestImageSequenceIsOneTake(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	const flow = `{"id":"flow-a","nodes":[]}`
	w.post(ann, "/userdata/workflows%2FRain.json", flow).want(t, 200)
	w.saveFiles("frames", flow, "sh010/beauty/plate_00001_.png", frameContents(12)...)
	w.saveFiles("batch", flow, "look_00001_.png", "a", "b", "c", "d")
	numbers := func() string {
		var out []int64
		for _, k := range w.takes(ann) {
			out = append(out, k.N)
		}
		return fmt.Sprint(out)
	}
	if got := numbers(); got != "[5 4 3 2 1]" {
		t.Fatalf("take numbers are %s", got)
	}
	id := w.takes(ann)[4].ID
	ids := `{"ids":["` + id + `"],"mark":"star"}`

	// An earlier release put a note on a single frame.
	w.do(&marks.SetNote{User: ann, Path: "sh010/beauty/plate_00007_.png", Note: "flicker"})
	if got := w.takes(ann)[4].Note; got != "flicker" {
		t.Errorf("the note is %q", got)
	}
	w.post(ann, "/workshop/takes/note", `{"id":"`+id+`","note":"keep"}`).want(t, 200)
	w.post(ann, "/workshop/takes/mark", ids).want(t, 200)
	var one struct {
		take
		Sequence struct {
			Name   string
			Frames int
		}
	}
	w.get(ann, "/workshop/takes/"+id).want(t, 200).json(t, &one)
	if got := fmt.Sprintln(one.ID == id, one.File.Filename, one.Size, one.Mark, one.Note, one.Sequence); got != "true plate_00001_.png 87 star keep {plate_[00001-00012].png 12}\n" {
		t.Errorf("the take is %s", got)
	}

	home := w.carried(ann, "?only="+id)
	for i, content := range frameContents(12) {
		if name := fmt.Sprintf("Takes/Rain/001 plate/sh010/beauty/plate_%05d.png", i+1); home[name] != content {
			t.Errorf("%s has %q", name, home[name])
		}
	}
	const others = 7 // two workflows, the contact sheet, two tables and two timelines
	if len(home) != 12+others || home["ComfyUI/user/default/workflows/Takes/Rain/001 plate.json"] != flow {
		t.Errorf("the ZIP has %d files, or lacks the take's workflow", len(home))
	}
	if rows := takesCSV(t, home); len(rows) != 1 || rows[0]["Frames"] != "12" || home[rows[0]["File"]] != "frame 1" {
		t.Errorf("Takes.csv has %v", rows)
	}
	if sheet := home["Contact sheet.html"]; strings.Count(sheet, "<figure") != 1 || !strings.Contains(sheet, "Take 1 · 12 frames") {
		t.Errorf("the contact sheet is %s", sheet)
	}

	if otio := home["Starred films.otio"]; !strings.Contains(otio, `"target_url_base": "Takes/Rain/001 plate/sh010/beauty/"`) || !strings.Contains(otio, `"name_prefix": "plate_"`) {
		t.Errorf("the timeline is %s", otio)
	}

	const lastFrame = "/view?type=output&subfolder=sh010/beauty&filename=plate_00012_.png"
	w.post(ann, "/workshop/takes/remove", ids).want(t, 200)
	w.get(ann, lastFrame).want(t, 404)
	if got := numbers(); got != "[5 4 3 2]" {
		t.Errorf("with the sequence in the bin, take numbers are %s", got)
	}
	w.post(ann, "/workshop/takes/restore", ids).want(t, 200)
	w.get(ann, lastFrame).want(t, 200)
	if back := w.takes(ann)[4]; back.ID != id || back.Mark != "star" {
		t.Errorf("restored as %+v", back)
	}
	w.post(ann, "/workshop/takes/remove", ids).want(t, 200)
	w.do(&files.Expire{User: ann, Before: 1 << 62})
	if got := numbers(); got != "[5 4 3 2]" {
		t.Errorf("after the bin was emptied, take numbers are %s", got)
	}
}

func TestExportedWorkflowsFindTheirInputs(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	kept := []string{"Screenshot at 9.41.07\u202fAM.png", "雨\u3000夜.png", "Regen\u00adbogen.png", "what_.png"}
	values := append([]string{"what?.png", "12:30.png", "Plate.png", "plate.png", "caf\u00e9.png", "cafe\u0301.png", "aux.png", "set?/a.png", "why?.png [output]", "what_.png [temp]"}, kept...)
	for i, value := range values {
		name, area, _ := strings.Cut(strings.TrimSuffix(value, "]"), " [")
		place := files.PlaceOf(files.Area(cmp.Or(area, "input")), name)
		w.do(&files.PutInput{User: ann, Place: place, Ref: w.put([]byte(value)), Size: int64(len(value))})
		prompt := `{"1":{"class_type":"LoadImage","inputs":{"image":` + quoted(value) + `}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`
		id := fmt.Sprint("p", i)
		w.post(ann, "/prompt", `{"prompt_id":"`+id+`","prompt":`+prompt+`}`).want(t, 200)
		s := w.assign(ann, id).begin()
		w.do(&files.PutOutputs{User: ann, Prompt: id, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Name: id + ".png", Ref: w.put([]byte(id)), Size: int64(len(id))}}})
		s.done(id + ".png")
	}
	listed, err := json.Marshal(append(values, "set?"))
	if err != nil {
		t.Fatal(err)
	}
	w.post(ann, "/userdata/"+url.PathEscape("workflows/all.json"), `{"seed":18446744073709551615,"definitions":{"subgraphs":[{"nodes":[{"widgets_values":`+string(listed)+`}]}]}}`).want(t, 200)

	home := w.carried(ann, "")
	loads := func(value string) string {
		name, area, _ := strings.Cut(strings.TrimSuffix(value, "]"), " [")
		if area == "temp" || strings.ContainsAny(name, "?:") {
			t.Errorf("%q does not load everywhere", value)
		}
		return home["ComfyUI/"+cmp.Or(area, "input")+"/"+name]
	}
	var saved struct {
		Seed        uint64
		Definitions struct {
			Subgraphs []struct {
				Nodes []struct {
					Values []string `json:"widgets_values"`
				}
			}
		}
	}
	if err := json.Unmarshal([]byte(home["ComfyUI/user/default/workflows/all.json"]), &saved); err != nil || saved.Seed != 1<<64-1 {
		t.Fatalf("seed %d, %v", saved.Seed, err)
	}
	exported := saved.Definitions.Subgraphs[0].Nodes[0].Values
	for i, value := range values {
		var prompt map[string]struct{ Inputs struct{ Image string } }
		if err := json.Unmarshal([]byte(home[fmt.Sprintf("ComfyUI/user/default/workflows/Takes/Not saved/p%d.json", i)]), &prompt); err != nil {
			t.Fatal(err)
		}
		if now := prompt["1"].Inputs.Image; loads(now) != value || exported[i] != now || slices.Contains(kept, value) && now != value {
			t.Errorf("%q is %q in its prompt and %q in the subgraph, and loads %q", value, now, exported[i], loads(now))
		}
	}
	if folder := exported[len(values)]; loads(folder+"/a.png") != "set?/a.png" {
		t.Errorf("the folder is called %q", folder)
	}

	whole := w.get(ann, "/workshop/takes/home.zip").want(t, 200)
	rest := w.ask(ask{user: ann, target: "/workshop/takes/home.zip", header: []string{"Range: bytes=300-", "If-Range: " + whole.header.Get("Etag")}}).want(t, 206)
	if rest.body != whole.body[300:] {
		t.Error("a download that resumes inside a rewritten workflow gets other bytes")
	}
}

func TestListsNameEachClipAsTheZIPHasIt(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	clips := []string{"23.976.mp4", "24-stereo.mp4", "24-stereo.webm", "variable.mov"}
	var ids []string
	for i, name := range clips {
		raw, err := os.ReadFile("internal/media/clipinfo/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		w.saveFiles(fmt.Sprint("p", i), fmt.Sprintf(`{"id":"flow-%d"}`, i), fmt.Sprintf("shot%d/take_00001_%s", i, path.Ext(name)), string(raw))
		ids = append(ids, w.takes(ann)[0].ID)
	}
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+strings.Join(ids, `","`)+`"],"mark":"star"}`).want(t, 200)

	home := w.carried(ann, "")
	var got []string
	for _, row := range takesCSV(t, home) {
		got = append(got, strings.Join([]string{row["Clip name"], row["Frames"], row["Frames a second"], row["Seconds"], row["Audio channels"]}, "|"))
		link := (&url.URL{Path: row["File"]}).EscapedPath()
		link = strings.NewReplacer("(", "%28", ")", "%29").Replace(link)
		if home[row["File"]] == "" || !strings.Contains(home["Contact sheet.html"], link) || !strings.Contains(home["Starred films.edl"], "NAME: "+path.Base(row["File"])+"\n") {
			t.Errorf("%s is missing from the ZIP, the contact sheet or the EDL", row["File"])
		}
	}
	want := []string{
		"001 take_00001_.mp4|121|23.976|5.047|", "001 take_00001_ (2).mp4|121|24|5.042|2", "001 take_00001_.webm|24|24|1.000|2", "001 take_00001_.mov|105|26.25|4.000|",
	}
	if !slices.Equal(got, want) {
		t.Errorf("Takes.csv has %q, want %q", got, want)
	}
	if alone := w.carried(ann, "?only="+ids[1]); alone["Takes/Not saved/001 take_00001_ (2).mp4"] == "" {
		t.Error("a clip has another name when it is exported alone")
	}
}

func TestDownloadDoesNotHoldWorkflowsInMemory(t *testing.T) {
	w := open(t, options{visited: true})
	const count, size = 24, 2 << 20
	for i := range count {
		w.post(ann, fmt.Sprintf("/userdata/workflows%%2F%d.json", i), fmt.Sprintf(`{"n":%d,"x":%q}`, i, strings.Repeat("x", size))).want(t, 200)
	}
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := live()
	req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+w.addr+"/workshop/takes/home.zip", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Close = true
	req.Header.Set("Authorization", strings.TrimPrefix(authorization(ann, "")[0], "Authorization: "))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // It is only read.
	if grown := live() - before; grown > count*size/2 {
		t.Errorf("an open download holds %d MiB", grown>>20)
	}
	if n, err := io.Copy(io.Discard, resp.Body); err != nil || n < count*size {
		t.Errorf("got %d bytes, %v", n, err)
	}
}

// The frontend saves a template's original values beside the user's, and prefers them on opening.
func TestTakeWorkflowOpensWithTheQueuedValues(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	const stale = `{"originalEntry":["-1","seed"],"hostValue":10}`
	const flow = `{"id":"flow-a","nodes":[{"id":9,"type":"sub","properties":{"proxyWidgetErrorQuarantine":[` + stale + `]},"widgets_values":[777]}],` +
		`"definitions":{"subgraphs":[{"id":"sub","inputs":[{"name":"seed","type":"INT"}],"nodes":[],"links":[]}]}}`
	w.saveFiles("p1", flow, "rain.png", "image")
	want := strings.Replace(flow, stale, "", 1)
	if got := w.carried(ann, "")["ComfyUI/user/default/workflows/Takes/Not saved/001 rain.json"]; got != want {
		t.Errorf("the exported workflow is %s", got)
	}
	if got := w.get(ann, "/workshop/takes/"+w.takes(ann)[0].ID+"/workflow").want(t, 200).body; got != want {
		t.Errorf("the take opens as %s", got)
	}
}

// Earlier releases kept a note on each frame, and together they can exceed the limit of one note.
func TestEditingASequenceNoteLosesNoFrameNotes(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.saveFiles("frames", `{"id":"flow-a"}`, "plate_00001_.png", frameContents(12)...)
	first, second := strings.Repeat("a", 400), strings.Repeat("b", 400)
	w.do(&marks.SetNote{User: ann, Path: "plate_00001_.png", Note: first})
	w.do(&marks.SetNote{User: ann, Path: "plate_00002_.png", Note: second})
	shown := w.takes(ann)[0]
	w.post(ann, "/workshop/takes/note", `{"id":"`+shown.ID+`","note":"`+shown.Note[1:]+`"}`).want(t, 400)
	if got := w.takes(ann)[0].Note; got != first+"; "+second {
		t.Errorf("the note is now %q", got)
	}
}

// Programs written against a release may compare takes or use them as map keys.
var _ map[takes.Take]bool
