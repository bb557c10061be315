package jobview_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

const prompt = `{"9":{"class_type":"KSampler","inputs":{"seed":18446744073709551615,"cfg":4.0}},"1":{"class_type":"A","inputs":{}}}`

func TestQueuedPromptIsUnchangedAndFollowsItsPosition(t *testing.T) {
	body, hash, err := comfy.PackRequest(&comfy.PromptRequest{Prompt: []byte(prompt)})
	handlertest.Check(t, err)
	reader := jobview.NewReader(nil)
	for _, order := range []int64{5, -1} {
		item, err := reader.Item(&jobs.Job{Body: body, BodyHash: hash, ClientID: "tab", Created: 7, Order: order})
		handlertest.Check(t, err)
		if string(item.Prompt) != prompt || string(item.ExtraData) != `{"client_id":"tab","create_time":7}` || item.Number != float64(jobview.QueueBase+order) {
			t.Errorf("order %d: number %v, %s, %s", order, item.Number, item.Prompt, item.ExtraData)
		}
	}
}

func TestJobStateOverridesTheWorkersReport(t *testing.T) {
	w := handlertest.New(t)
	raw, err := json.Marshal(comfy.HistoryEntry{
		Prompt: comfy.QueueItem{PromptID: "worker-id", Prompt: []byte(prompt)},
		Status: comfy.HistoryStatus{StatusStr: comfy.HistorySuccess, Completed: true, Messages: []comfy.HistoryMessage{comfy.HistoryMessage(events.ExecutionSuccess("worker-id", 1))}},
	})
	handlertest.Check(t, err)
	reader, history := jobview.NewReader(w.Blobs), w.Store(comfy.Pack(raw))
	for _, tt := range []struct {
		state   jobs.State
		history cluster.Ref
		want    string
	}{{jobs.Cancelled, history, "execution_interrupted"}, {jobs.Done, history, "execution_success"}, {jobs.Failed, "", "execution_error"}} {
		job := &jobs.Job{ID: jobs.ID{User: "ann", Prompt: "own-id"}, State: tt.state, History: tt.history}
		entry, err := reader.Entry(t.Context(), job)
		handlertest.Check(t, err)
		last := jobview.Terminal(job, &entry)
		if entry.Status.Completed != (tt.state == jobs.Done) || last.Type != tt.want || !bytes.Contains(last.Data, []byte("own-id")) {
			t.Errorf("%s: completed=%t, ends with %s %s", tt.state, entry.Status.Completed, last.Type, last.Data)
		}
	}
}

func TestCorruptHistoryIsAnError(t *testing.T) {
	w := handlertest.New(t)
	for _, content := range [][]byte{[]byte("not compressed"), comfy.Pack([]byte(`{"prompt":`))} {
		if _, err := jobview.NewReader(w.Blobs).Made(t.Context(), w.Store(content)); err == nil {
			t.Errorf("%q was accepted", content)
		}
	}
}
