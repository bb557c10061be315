// Package diagnosticfile loads a diagnostic file from a bug report as test fixtures. It follows the
// documented format and shares no code with the agent that writes it.
package diagnosticfile

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
)

// File holds the parts of a diagnostic file that tests can replay.
type File struct {
	Format      string
	Version     int
	Verda       []Reply
	Definitions []Definitions `json:"node_definitions"`
}

// Reply is one of Verda's replies.
type Reply struct {
	Request string // such as "GET /images?instance_type=1L40S.20V"
	Status  int
	Body    json.RawMessage
	Text    string
}

// Definitions hold one ComfyUI's answer to GET /object_info.
type Definitions struct {
	ComfyUI    string
	ObjectInfo json.RawMessage `json:"object_info"`
}

// Load reads a file of version 1.
func Load(t testing.TB, path string) File {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var f File
	if err := json.Unmarshal(raw, &f); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	if f.Format != "comfyume-diagnostics" || f.Version != 1 {
		t.Fatalf("%s is not a diagnostic file of version 1", path)
	}
	return f
}

// RoundTrip replays Verda without a network. It answers with the latest successful reply to the same
// request, preferring one that is not an empty list, and otherwise with the latest failure or 404.
// Values that the file withheld become zero values.
func (f File) RoundTrip(req *http.Request) (*http.Response, error) {
	query := req.URL.Query()
	query.Del("pageSize") // these are not recorded
	query.Del("tag")
	request := strings.TrimSuffix(req.Method+" "+strings.TrimPrefix(req.URL.Path, "/v1")+"?"+query.Encode(), "?")
	best, bestRank := Reply{Status: http.StatusNotFound, Text: `{"code":"not_found","message":"not in the diagnostic file"}`}, 0
	for _, r := range slices.Backward(f.Verda) {
		if r.Request == request && r.rank() > bestRank {
			best, bestRank = r, r.rank()
		}
	}
	body := strings.NewReplacer(`"(number)"`, "0", `"(boolean)"`, "false").Replace(string(best.Body) + best.Text)
	return &http.Response{StatusCode: best.Status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body)), Request: req}, nil
}

func (r Reply) rank() int {
	switch {
	case r.Status == 0: // Verda did not answer
		return 0
	case r.Status/100 != 2:
		return 1
	case string(r.Body) == "[]":
		return 2
	}
	return 3
}
