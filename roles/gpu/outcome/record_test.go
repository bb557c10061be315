package outcome_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

func TestQuotedKeysStayOutOfTheRowThatStaffSee(t *testing.T) {
	const quoted = "401: typed-key-01 and wired-key-02 were refused"
	r := outcome.Record{
		Req: &comfy.PromptRequest{Prompt: json.RawMessage(`{"1":{"class_type":"Provider","inputs":{"api_key":"typed-key-01","secret":["2",0]}},
			"2":{"class_type":"PrimitiveString","inputs":{"value":"wired-key-02"}}}`)},
		Told: map[string]events.Message{events.TypeExecutionError: events.ExecutionError(events.ExecutionErrorData{ExceptionMessage: quoted})},
	}
	end := r.Ending(nil, false, jobs.Memory{})
	if got, want := end.Failure.Message.Say(), "401:  and  were refused"; got != want {
		t.Errorf("the row says %q, want %q", got, want)
	}
	if entry := r.Entry(end, nil); !strings.Contains(string(entry.Encode()), quoted) {
		t.Errorf("the owner's history lacks the whole error: %s", entry.Encode())
	}
}
