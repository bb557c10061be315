package gpu_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/private"
)

// Nearly every node finds its files in any folder; a few look in one place only,
// and 3D views name theirs inside an object. The name that ComfyUI gives a file
// counts, not the one that was asked for.
func TestFilesGoWhereTheirNodesLook(t *testing.T) {
	s := newScripted(t, attachedBackend)
	s.info = `{"Load3D":{"input":{},"output":[],"output_node":true},"OpenAIInputFiles":{"input":{},"output":[]},"LoadImage":{"input":{},"output":[]}}`
	s.view = viewing("")
	var mu sync.Mutex
	folders := map[string]string{}
	s.upload = func(name, folder string) string {
		mu.Lock()
		defer mu.Unlock()
		folders[name[strings.LastIndexByte(name, '-')+1:]] = folder
		return "as-it-likes-" + name
	}
	s.prompt = func(w http.ResponseWriter, id string) {
		s.keep(id, bareEntry)
		s.accept(w, id)
		s.say(id, sayStart, sayCached, saySuccess, sayOver)
	}
	b := s.bench(nil)
	graph := `{"1":{"class_type":"Load3D","inputs":{"model_file":"3d/head.glb","image":{"image":"threed/scene.png [temp]","camera_info":{"fov":35.0}}}},` +
		`"2":{"class_type":"OpenAIInputFiles","inputs":{"file":"brief.pdf"}},"3":{"class_type":"LoadImage","inputs":{"image":"é ü.png [output]","batch":{"__value__":["a.png","b.png"]}}}}`
	row := b.ends(b.submit("p-1", graph, func(c *jobs.Submit) {
		for _, value := range []string{"3d/head.glb", "threed/scene.png [temp]", "brief.pdf", "é ü.png [output]", "a.png"} {
			ref, size := b.put(value)
			name := strings.Fields(value[strings.LastIndexByte(value, '/')+1:])[0]
			c.Inputs = append(c.Inputs, jobs.Input{Value: value, Name: name, Ref: ref, Size: size})
		}
	}))
	if row.State != jobs.Done {
		t.Fatalf("%s %+v", row.State, row.Failure)
	}
	mu.Lock()
	defer mu.Unlock()
	for name, prefix := range map[string]string{"head.glb": "3d/gw-files/", "scene.png": "gw-files/", "brief.pdf": "", "a.png": "gw-files/"} {
		if got, ok := folders[name]; !ok || !strings.HasPrefix(got, prefix) || prefix == "" && got != "" {
			t.Errorf("%s went to %q, want %q", name, got, prefix)
		}
	}
	sent := string(s.sent())
	for _, gone := range []string{`"3d/head.glb"`, "[temp]", "[output]", `"brief.pdf"`, `"a.png"`} {
		if strings.Contains(sent, gone) {
			t.Errorf("sent %s with the user's own %s", sent, gone)
		}
	}
	for _, kept := range []string{`"fov":35.0`, `"b.png"`, `as-it-likes-`} { // b.png is no file of theirs
		if !strings.Contains(sent, kept) {
			t.Errorf("sent %s without %s", sent, kept)
		}
	}
}

// A folder that a node reads as a whole goes as a whole, under the names that
// pair pictures with texts; one that changed is another folder there. A dataset
// that one job leaves for the next lies with its user.
func TestFoldersGoAsAWhole(t *testing.T) {
	s := newScripted(t, attachedBackend)
	s.view = viewing("")
	s.info = `{"LoadImageTextDataSetFromFolder":{"input":{},"output":[],"output_node":true},"SaveTrainingDataset":{"input":{},"output":[],"output_node":true}}`
	var mu sync.Mutex
	var went []string
	s.upload = func(name, folder string) string {
		mu.Lock()
		defer mu.Unlock()
		went = append(went, folder+"/"+name)
		return name
	}
	s.prompt = func(w http.ResponseWriter, id string) {
		s.keep(id, bareEntry)
		s.accept(w, id)
		s.say(id, sayStart, sayCached, saySuccess, sayOver)
	}
	b := s.bench(nil)
	graph := `{"1":{"class_type":"LoadImageTextDataSetFromFolder","inputs":{"folder":"faces"}},"2":{"class_type":"SaveTrainingDataset","inputs":{"folder_name":"set","other":"faces"}}}`
	run := func(prompt string, files ...string) (folder string, sent string) {
		mu.Lock()
		went = nil
		mu.Unlock()
		row := b.ends(b.submit(prompt, graph, func(c *jobs.Submit) {
			for _, value := range files {
				ref, size := b.put(value)
				c.Inputs = append(c.Inputs, jobs.Input{Value: value, Name: path.Base(value), Ref: ref, Size: size})
			}
		}))
		if row.State != jobs.Done {
			t.Fatalf("%s %+v", row.State, row.Failure)
		}
		sent = string(s.sent())
		_, folder, _ = strings.Cut(sent, `"folder":"`)
		folder, _, _ = strings.Cut(folder, `"`)
		return folder, sent
	}
	first, sent := run("p-1", "faces/1.png", "faces/1.txt", "faces/10_ann/é ü.png")
	mu.Lock()
	want := []string{first + "/1.png", first + "/1.txt", first + "/10_ann/é ü.png"}
	if !strings.HasPrefix(first, "gw-files/") || !slices.Equal(went, want) {
		t.Errorf("went to %q, want %q", went, want)
	}
	mu.Unlock()
	own, _, _ := strings.Cut(first, "/set-")
	if !strings.Contains(sent, `"folder_name":"`+path.Dir(own)+`/saved/set"`) || !strings.Contains(sent, `"other":"faces"`) {
		t.Errorf("sent %s", sent)
	}
	row := b.ends(b.submit("p-3", strings.ReplaceAll(graph, "faces", own), nil)) // another's, or all of a user's
	if row.State != jobs.Failed || row.Failure.NodeID != "1" || strings.Contains(row.Failure.Message.Say(), private.Folder) {
		t.Errorf("a folder that is no input: %s %+v", row.State, row.Failure)
	}
	if second, _ := run("p-2", "faces/1.png", "faces/1.txt"); second == first || !strings.HasPrefix(second, own+"/set-") {
		t.Errorf("with a file less it is %q again, was %q", second, first)
	}
}

// What a job writes lies in folders of its own or of its user: another's is never
// met, nor a model of everybody's. A prefix that another node gives stays a link.
func TestNothingIsWrittenElsewhere(t *testing.T) {
	s := newScripted(t, attachedBackend)
	s.view = viewing("")
	s.info = `{"Thing":{"input":{},"output":[],"output_node":true},"SaveLoRA":{"input":{},"output":[],"output_node":true},"SaveImageDataSetToFolder":{"input":{},"output":[],"output_node":true},` +
		`"CheckpointSave":{"input":{"required":{"model":["MODEL"],"filename_prefix":["STRING"]}},"output":[],"output_node":true},"PrimitiveString":{"input":{},"output":["STRING"]},"Joined":{"input":{},"output":["STRING"]}}`
	s.prompt = func(w http.ResponseWriter, id string) {
		s.keep(id, bareEntry)
		s.accept(w, id)
		s.say(id, sayStart, sayCached, saySuccess, sayOver)
	}
	b := s.bench(nil)
	id := b.submit("p-1", `{"1":{"class_type":"Thing","inputs":{"filename_prefix":"film/%year%-%batch_num%"}},"2":{"class_type":"Thing","inputs":{"filename_prefix":"../../x/../y"}},
		"3":{"class_type":"Thing","inputs":{"filename_prefix":["j",0]}},"j":{"class_type":"Joined","inputs":{"a":"..","b":"/x"}},
		"4":{"class_type":"SaveLoRA","inputs":{"prefix":"loras/mine"}},"5":{"class_type":"CheckpointSave","inputs":{"filename_prefix":["p",0]}},"p":{"class_type":"PrimitiveString","inputs":{"value":"checkpoints/a/b"}},
		"6":{"class_type":"SaveImageDataSetToFolder","inputs":{"folder_name":"set","filename_prefix":"/srv/x"}},
		"7":{"class_type":"Thing","inputs":{"filename_prefix":"to be continued..."}},"8":{"class_type":"Thing","inputs":{"filename_prefix":"shot1\\take\t2"}},
		"9":{"class_type":"Thing","inputs":{"filename_prefix":""}},"10":{"class_type":"Thing","inputs":{"filename_prefix":"shot2/"}},
		"11":{"class_type":"Thing","inputs":{"filename_prefix":["q",0]}},"q":{"class_type":"PrimitiveString","inputs":{"value":"day 1..2/a"}}}`, nil)
	if row := b.ends(id); row.State != jobs.Done {
		t.Fatalf("%s %+v", row.State, row.Failure)
	}
	var sent map[string]struct{ Inputs map[string]any }
	if err := json.Unmarshal(s.sent(), &sent); err != nil {
		t.Fatal(err)
	}
	const room = `gw-files/[0-9a-f]{24}-user007/saved/`
	for node, want := range map[string]string{
		"1 filename_prefix": `gw-files/[0-9a-f-]{36}/out/film/%year%-%batch_num%`, "2 filename_prefix": `gw-files/[0-9a-f-]{36}/out/y`, "3 filename_prefix": `\[j 0\]`,
		"4 prefix": `loras/` + room + `mine`, "5 filename_prefix": `checkpoints/` + room + `a/b`, "6 folder_name": room + `set`, "6 filename_prefix": `srv/x`,
		// No ComfyUI gives a file with two dots in its name back, and one on Linux makes no folder of "shot1\".
		"7 filename_prefix": `gw-files/[0-9a-f-]{36}/out/to be continued`, "8 filename_prefix": `gw-files/[0-9a-f-]{36}/out/shot1/take 2`,
		"9 filename_prefix": `gw-files/[0-9a-f-]{36}/out/ComfyUI`, "10 filename_prefix": `gw-files/[0-9a-f-]{36}/out/shot2/ComfyUI`, "11 filename_prefix": `gw-files/[0-9a-f-]{36}/out/day 1\.2/a`,
	} {
		at, input, _ := strings.Cut(node, " ")
		if got := fmt.Sprint(sent[at].Inputs[input]); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("%s is %q, want %s", node, got, want)
		}
	}
	for i, unknown := range []string{`"class_type":"SaveLoRA","inputs":{"prefix"`, `"class_type":"SaveTrainingDataset","inputs":{"folder_name"`, `"class_type":"CheckpointSave","inputs":{"filename_prefix"`} {
		row := b.ends(b.submit(fmt.Sprint("u-", i), `{"1":{`+unknown+`:["j",0]}},"j":{"class_type":"Joined","inputs":{"a":"x","b":"y"}}}`, nil))
		if row.State != jobs.Failed || row.Failure.NodeID != "1" {
			t.Errorf("%s out of another node: %s %+v", unknown, row.State, row.Failure)
		}
	}
}
