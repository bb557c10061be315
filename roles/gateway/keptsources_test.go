package gateway_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

const recordClass = `"Record": {"input": {"required": {"audio": ["AUDIO_RECORD", {}], "seed": ["INT"]}}, "output": ["IMAGE"], "python_module": "comfy_extras.nodes_audio"},`

func recordGraph(name string) string {
	return `{"1":{"class_type":"Record","inputs":{"audio":"audio/` + name + ` [temp]","seed":1}},` + saveNode + `}`
}

// record uploads a temporary file as ComfyUI's page does, and returns its name.
func (w *paidWorld) record(name, content string, more ...part) string {
	var stored struct{ Name string }
	parts := append([]part{{"image", name, content}, {"subfolder", "", "audio"}, {"type", "", "temp"}}, more...)
	w.upload(ann, "/upload/image", parts...).want(w.t, 200).json(w.t, &stored)
	return stored.Name
}

func TestATakesRecordingOutlastsTemporaryFiles(t *testing.T) {
	const line, view = "a recorded line", "/view?type=temp&subfolder=audio&filename="
	w := openPaidWith(t, recordClass)
	w.record("unused.wav", "never queued")
	take := w.makeTake("made", recordGraph(w.record("line.wav", line)), "")
	w.machine.Files(func(table *files.Table) {
		if used := table.Used(ann).Inputs; used != int64(len(line)) {
			t.Errorf("the uploads count %d bytes", used)
		}
	})
	w.do(&files.Expire{User: ann, Before: 1 << 62})
	var snapshot bytes.Buffer
	if err := errors.Join(w.machine.Snapshot()(&snapshot), w.machine.Restore(&snapshot)); err != nil {
		t.Fatal(err)
	}
	w.machine.Files(func(table *files.Table) {
		if !slices.Contains(table.Refs(nil, true), w.put([]byte(line))) {
			t.Error("a backup would leave out the recording")
		}
	})
	w.restart(t)

	w.get(ann, view+"unused.wav").want(t, 404)
	w.get(bob, view+"line.wav").want(t, 404)
	if got := w.get(ann, view+"line.wav").want(t, 200).body; got != line {
		t.Errorf("the recording is %q", got)
	}
	if details := w.get(ann, take).want(t, 200).body; strings.Contains(details, "deleted") {
		t.Errorf("the take is %s", details)
	}
	if exported := w.carried(ann, ""); !slices.Contains(slices.Collect(maps.Values(exported)), line) {
		t.Errorf("Download all has only %v", slices.Collect(maps.Keys(exported)))
	}
	vary := `{"new_seeds":true,"take":"` + strings.TrimPrefix(take, "/workshop/takes/") + `"}`
	var varied queued
	w.post(ann, "/workshop/new", vary).want(t, 200).json(t, &varied)
	if inputs := w.job(ann, varied.Jobs[0]).Inputs; len(inputs) != 1 || inputs[0].Value != "audio/line.wav [temp]" || inputs[0].Size != int64(len(line)) {
		t.Errorf("the variation loads %+v", inputs)
	}

	var kept []files.File
	w.machine.Files(func(table *files.Table) { kept = table.Files(ann, files.Input) })
	w.do(&files.Remove{User: ann, Files: []files.Picked{{Place: kept[0].Place, Ref: kept[0].Ref}}})
	for route, body := range map[string]string{"/workshop/new": vary, "/prompt": promptBody("gone", recordGraph("line.wav"), "")} {
		if refusal := w.post(ann, route, body).want(t, 400).body; !strings.Contains(refusal, "line.wav, which is no longer among your files") {
			t.Errorf("%s answers %s", route, refusal)
		}
	}
}

func TestAReusedNameKeepsEveryTakesSource(t *testing.T) {
	w, lines := openPaidWith(t, recordClass), []string{"the first line", "the second line", "the third line"}
	const drawn = `"extra_pnginfo":{"workflow":{"nodes":[{"id":1,"type":"Record","widgets_values":["audio/line.wav [temp]",1]}],"links":[]}}`
	var takes []string
	for i, line := range lines {
		takes = append(takes, w.makeTake(string(rune('a'+i)), recordGraph(w.record("line.wav", line, part{"overwrite", "", "true"})), drawn))
	}
	w.do(&files.Expire{User: ann, Before: 1 << 62})
	exported := slices.Collect(maps.Values(w.carried(ann, "")))
	for i, take := range takes {
		if details := w.get(ann, take).want(t, 200).body; strings.Contains(details, "deleted") || !slices.Contains(exported, lines[i]) {
			t.Errorf("%q is lost: %s", lines[i], details)
		}
		var varied queued
		w.post(ann, "/workshop/new", `{"new_seeds":true,"take":"`+strings.TrimPrefix(take, "/workshop/takes/")+`"}`).want(t, 200).json(t, &varied)
		inputs := w.job(ann, varied.Jobs[0]).Inputs
		if len(inputs) != 1 || inputs[0].Ref != w.put([]byte(lines[i])) {
			t.Fatalf("a variation of %q loads %+v", lines[i], inputs)
		}
		for _, route := range []string{take + "/workflow", "/api/jobs/" + varied.Jobs[0]} {
			if got := w.get(ann, route).want(t, 200).body; !strings.Contains(got, `"widgets_values":["`+inputs[0].Value+`"`) {
				t.Errorf("the workflow in %s doesn't load %s: %s", route, inputs[0].Value, got)
			}
		}
	}
	if got := w.get(ann, "/view?type=temp&subfolder=audio&filename=line.wav").want(t, 200).body; got != lines[2] {
		t.Errorf("the name finds %q", got)
	}
}

func TestARecordingOverTheQuotaIsNotAFullQueue(t *testing.T) {
	w := openPaidWith(t, recordClass)
	w.do(&state.SetDisk{User: ann, Bytes: 5})
	body := promptBody("over", recordGraph(w.record("line.wav", "a recorded line")), "")
	if refusal := w.post(ann, "/prompt", body).want(t, 429).body; !strings.Contains(refusal, "disk_quota") {
		t.Errorf("the refusal is %s", refusal)
	}
}

func TestTheSameRecordingIsKeptOnce(t *testing.T) {
	w, fromPage := openPaidWith(t, recordClass), part{"workshop_reuse", "", "true"}
	w.makeTake("made", recordGraph(w.record("first.wav", "a line", fromPage)), "")
	got := []string{w.record("second.wav", "a line", fromPage), w.record("third.wav", "another line", fromPage), w.record("program.wav", "a line")}
	if want := []string{"first.wav", "third.wav", "program.wav"}; !slices.Equal(got, want) {
		t.Errorf("the uploads are named %q, want %q", got, want)
	}
}

func TestTextThatEndsLikeAFileIsNotASource(t *testing.T) {
	w := openPaid(t)
	for i, text := range []string{"A title card. Music [temp]", "Scene 1\nscore.wav [temp]"} {
		quoted, _ := json.Marshal(text) // Any string can be encoded.
		graph := `{"1":{"class_type":"Local","inputs":{"prompt":` + string(quoted) + `,"seed":1}},` + saveNode + `}`
		w.post(ann, "/prompt", promptBody(string(rune('a'+i)), graph, "")).want(t, 200)
	}
}
