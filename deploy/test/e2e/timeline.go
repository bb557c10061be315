package e2e

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
	"github.com/ahelme/comfyume/roles/mediatest"
)

//go:embed testdata/read_timeline.py
var timelineReader string

// Timeline is an exported timeline as OpenTimelineIO reads it.
type Timeline struct {
	Rate    float64
	Frames  []TimelineFrame
	Markers []TimelineMarker
}

// TimelineFrame is one frame of a Timeline.
type TimelineFrame struct {
	File  string // the path of the linked media; "" in a gap
	Frame int    // of that file, from 0
	Audio bool   // an audio track has a clip here
}

// TimelineMarker is a marker at a frame of a Timeline.
type TimelineMarker struct {
	At   int
	Text string
}

// Unzip downloads a ZIP into a new folder, and returns the folder and the ZIP.
func (c *Client) Unzip(t testing.TB, path string) (folder string, raw []byte) {
	t.Helper()
	code, _, raw, err := c.Do("GET", path, nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("GET %s: %d, %v: %.300s", path, code, err, raw)
	}
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		t.Fatal(err)
	}
	folder = t.TempDir()
	if err := os.CopyFS(folder, archive); err != nil {
		t.Fatal(err)
	}
	return folder, raw
}

// ReadTimeline reads an .otio or .edl file in an unpacked export, or an .otioz file, with the real
// library. The test fails if pip cannot install that.
func ReadTimeline(t testing.TB, path string) (timeline Timeline) {
	t.Helper()
	packages, err := downloads.PythonPackages("OpenTimelineIO==0.18.1", "otio-cmx3600-adapter==1.0.0")
	if err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "python3", "-c", timelineReader, path)
	cmd.Dir, cmd.Env, cmd.Stderr = t.TempDir(), append(os.Environ(), "PYTHONPATH="+packages), &stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &timeline)
	}
	if err != nil {
		t.Fatalf("read %s: %v\n%s", path, err, &stderr)
	}
	return timeline
}

// Numbers decodes the linked media, which mediatest made, and returns the number shown at each frame
// of the timeline. It is -1 in a gap.
func (tl Timeline) Numbers(t testing.TB) []int {
	t.Helper()
	decoded := map[string][]int{"": {-1}}
	numbers := make([]int, len(tl.Frames))
	for i, f := range tl.Frames {
		if decoded[f.File] == nil {
			decoded[f.File] = mediatest.Numbers(t, f.File)
		}
		if f.Frame < 0 || f.Frame >= len(decoded[f.File]) {
			t.Fatalf("timeline frame %d needs frame %d of %s, which has %d", i, f.Frame, f.File, len(decoded[f.File]))
		}
		numbers[i] = decoded[f.File][f.Frame]
	}
	return numbers
}
