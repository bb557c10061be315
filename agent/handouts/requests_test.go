package handouts

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestNoteIsRefusedRatherThanCutShort(t *testing.T) {
	_, err := askOf(cluster.ActedBy(t.Context(), "mia"), Request{Note: strings.Repeat("я", 251), From: "workflows/a.json"})
	if err == nil || !strings.Contains(err.Error(), "by 1 character.") {
		t.Errorf("got %v", err)
	}
}

func TestUploadedFileIsDecoded(t *testing.T) {
	for file, want := range map[string]string{
		"{\"title\":\"caf\xe9\"}": `{"title":"café"}`,
		"\xff\xfe{\x00}\x00":      "{}",
		"{\"nodes\":[],}":         "line 1, column 12: remove the comma",
	} {
		body, err := json.Marshal(Request{File: []byte(file)})
		if err != nil {
			t.Fatal(err)
		}
		in, err := readRequest(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", bytes.NewReader(body)))
		if err == nil && string(in.Workflow) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v; want %q", file, in.Workflow, err, want)
		}
	}
}
