package gateway_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// assetID is what the API v2 calls a file that workflows call so.
func assetID(name string) string { return base64.RawURLEncoding.EncodeToString([]byte(name)) }

// TestComfysOwnSDK plays what comfy-sdk 0.5 sends: a file, a workflow that refers to it, and
// how the job goes. TestClients of package clients runs the SDK itself.
func TestComfysOwnSDK(t *testing.T) {
	w := open(t, options{visited: true})
	w.get(ann, "/user001/api/v2/assets/by-hash/blake3:00").want(t, 404)
	var file struct {
		ID   string
		Path string `json:"file_path"`
		URL  string
	}
	w.upload(ann, "/user001/api/v2/assets", part{"content_type", "", "image/png"}, part{"file_path", "", "shots/a.png"}, part{"file", "shots/a.png", "pixels"}).want(t, 201).json(t, &file)
	if got := w.get(ann, "/user001/api/v2/assets/"+file.ID+"/content").want(t, 200).body; got != "pixels" || file.Path != "shots/a.png" || !strings.HasSuffix(file.URL, "/user001/api/v2/assets/"+file.ID+"/content") {
		t.Errorf("%+v holds %q", file, got)
	}
	w.upload(ann, "/user001/api/v2/assets", part{"file", "x.safetensors", "weights"}).want(t, 403)

	submit := func(key, ref string) ask {
		graph := `{"1":{"class_type":"LoadImage","inputs":{"image":{"__type":"core/ASSET","info":{"id":"` + ref + `"}}}},"2":{"class_type":"Seeded","inputs":{"image":["1",0],"seed":18446744073709551615}},"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"x"}}}`
		return ask{user: ann, method: "POST", target: "/user001/api/v2/jobs", header: []string{"Idempotency-Key: " + key}, body: `{"workflow":` + graph + `}`}
	}
	var job struct {
		ID, Status string
		Outputs    []struct{ ID, Name, Type string }
		URLs       struct{ Self, Events, Cancel string }
	}
	w.ask(submit("k", file.ID)).want(t, 201).json(t, &job)
	if in := w.job(ann, job.ID).Inputs; job.Status != "queued" || len(in) != 1 || in[0].Value != "shots/a.png" {
		t.Errorf("%+v brings %+v", job, in)
	}
	for _, c := range []struct {
		ask  ask
		code string
	}{
		{submit("k", file.ID), "idempotency_key_reuse"},
		{submit("l", assetID("not there.png")), "missing_asset"},
		{ask{user: ann, method: "POST", target: "/user001/api/v2/jobs", body: `{"workflow":{"1":{"class_type":"Nope","inputs":{}}}}`}, "invalid_workflow"},
	} {
		if a := w.ask(c.ask).want(t, 422); !strings.Contains(a.body, `"code":"`+c.code+`"`) {
			t.Errorf("want %s, got %s", c.code, a.body)
		}
	}
	if got := w.get(ann, job.URLs.Self+"/workflow").want(t, 200).body; !strings.Contains(got, `"image":"shots/a.png"`) || !strings.Contains(got, "18446744073709551615") {
		t.Errorf("the workflow is told as %s", got)
	}

	s := w.assign(ann, job.ID).begin()
	w.do(&files.PutOutputs{User: ann, Prompt: job.ID, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Name: "x_00001_.png", Ref: w.put([]byte("made")), Size: 4}}})
	s.end(jobs.Done, `{"1":{"images":[{"filename":"a.png","subfolder":"shots","type":"input"}]},`+ // A loader's preview is no output.
		`"9":{"images":[{"filename":"x_00001_.png","subfolder":"","type":"output"}]}}`, events.ExecutionSuccess(job.ID, 2), nil)
	w.get(ann, job.URLs.Self).want(t, 200).json(t, &job)
	if job.Status != "succeeded" || len(job.Outputs) != 1 || job.Outputs[0].Type != "image" {
		t.Fatalf("it ended as %+v", job)
	}
	if got := w.get(ann, "/user001/api/v2/assets/"+job.Outputs[0].ID+"/content").want(t, 200).body; got != "made" {
		t.Errorf("it made %q", got)
	}
	told := w.get(ann, job.URLs.Events).want(t, 200).body
	if output, end := strings.Index(told, "event: output\n"), strings.Index(told, `data: {"status":"succeeded"}`); output < 0 || end < output { // the SDK does not listen after the end
		t.Errorf("the stream told %q", told)
	}
	w.ask(ask{user: ann, method: "DELETE", target: "/user001/api/v2/assets/" + file.ID}).want(t, 204)
	w.get(ann, "/user001/api/v2/assets/"+file.ID).want(t, 404)
}

func TestPagesFarPastTheEndAreEmpty(t *testing.T) {
	w := open(t, options{visited: true})
	b := w.settle(ann)
	for _, list := range []string{"/api/v2/jobs?cursor=", "/api/jobs?limit=9&offset=", "/history?max_items=9&offset="} {
		for offset, want := range map[string]bool{"0": true, "9223372036854775807": false} {
			if got := w.get(ann, list+offset).want(t, 200).body; strings.Contains(got, b.ended) != want {
				t.Errorf("%s%s: %s", list, offset, got)
			}
		}
	}
}
