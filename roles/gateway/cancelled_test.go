package gateway_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestRetryingACancelledJob(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	var q queued
	f.send("new", map[string]any{"template": "sketch_text_to_video.json"}).json(t, &q)
	id := jobs.ID{User: ann, Prompt: q.Jobs[0]}
	var shown struct{ Workflow json.RawMessage }
	f.get(ann, "/api/jobs/"+id.Prompt).want(t, 200).json(t, &shown)
	f.post(ann, "/queue", fmt.Sprintf(`{"delete":[%q]}`, id.Prompt)).want(t, 200)
	if _, err := f.gw.Retry(t.Context(), id); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("staff can run a job that its owner cancelled: %v", err)
	}

	f.post(ann, "/prompt", string(shown.Workflow)).want(t, 200) // as Undo does
	retry := "/workshop/failures/" + id.Prompt + "/retry"
	f.post(ann, retry, "{}").want(t, 409)
	f.wantWork(jobs.Pending)

	f.post(ann, "/queue", `{"clear":true}`).want(t, 200)
	for range 2 {
		f.post(ann, retry, "{}").want(t, 200)
	}
	f.wantWork(jobs.Pending)
}
