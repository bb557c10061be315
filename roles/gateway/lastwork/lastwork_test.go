package lastwork_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/lastwork"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

func TestNewestSavedOrQueuedWorkflowIsFound(t *testing.T) {
	w := handlertest.New(t)
	f := lastwork.Finder{Tables: w.Tables, Reader: jobview.NewReader(w.Blobs), Document: userdata.New(userdata.Config{Files: w.Tables.Files}).Document}
	save := func(u cluster.User, path, content string) cluster.Command {
		return &files.PutDoc{User: u, Path: path, Data: []byte(content), Size: int64(len(content))}
	}
	queue := func(id, extra string) cluster.Command {
		body, hash, err := comfy.PackRequest(&comfy.PromptRequest{Prompt: []byte("{}"), ExtraData: []byte(extra)})
		handlertest.Check(t, err)
		return &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: id}, Body: body, BodyHash: hash}
	}
	for _, step := range []struct {
		name    string
		command cluster.Command
		want    string
	}{
		{"another user's save", save("bob", "workflows/b.json", `{"id":"bob"}`), ""},
		{"a save", save("ann", "workflows/z.json", `{"id":"saved"}`), `{"id":"saved"}`},
		{"a bookmark", save("ann", "workflows/.index.json", `{}`), `{"id":"saved"}`},
		{"a script's job", queue("1", `{}`), `{"id":"saved"}`},
		{"a page's job", queue("2", `{"extra_pnginfo":{"workflow":{"id":"queued"}}}`), `{"id":"queued"}`},
		{"a save with a byte order mark", save("ann", "workflows/a.json", "\ufeff"+`{"id":"later"}`), `{"id":"later"}`},
		{"its deletion", &files.DeleteDoc{User: "ann", Path: "workflows/a.json"}, `{"id":"queued"}`},
		{"a continued shot", queue("3", `{"`+comfy.CanvasKey+`":{"workflow":{"id":"continued"}}}`), `{"id":"continued"}`},
		{"an invalid save", save("ann", "workflows/a.json", `{`), ""},
	} {
		w.Commit(step.command)
		if got := f.Workflow(handlertest.NewRequest(t, "ann", "GET /", "").Call); string(got) != step.want {
			t.Errorf("after %s: got %s, want %s", step.name, got, step.want)
		}
	}
}
