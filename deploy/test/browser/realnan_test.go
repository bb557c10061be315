//go:build real

package browser_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// fillWithNaN overwrites the weights of one layer of a safetensors file.
func fillWithNaN(t *testing.T, file, layer string) {
	t.Helper()
	data := []byte(fileText(t, file))
	start := 8 + int(binary.LittleEndian.Uint64(data))
	var tensors map[string]struct {
		Offsets [2]int `json:"data_offsets"`
	}
	if err := json.Unmarshal(data[8:start], &tensors); err != nil {
		t.Fatal(err)
	}
	for name, tensor := range tensors {
		if strings.HasPrefix(name, layer) {
			copy(data[start+tensor.Offsets[0]:], bytes.Repeat([]byte{0xff}, tensor.Offsets[1]-tensor.Offsets[0]))
		}
	}
	lay(t, file, data)
}

func TestRealRehearsalWithNaNWeights(t *testing.T) {
	for _, c := range []struct{ name, layer, want string }{
		{"image", "vae.decoder.conv_out", "passed 1 file received, but the result is one flat colour"},
		{"audio", "vocoder.conv_post", "failed The result couldn't be encoded, most likely because the model"},
	} {
		t.Run(c.name, func(t *testing.T) {
			fixture := newClassFixture(t)
			fillWithNaN(t, filepath.Join(fixture.models, "checkpoints/ltx-2-19b-distilled.safetensors"), c.layer)
			runTool(t, "cp", "-R", fixture.models+"/.", fixture.folder(t, "models"))
			s := startRequiringFrontend(t, fixture, usual)
			// Its exit code also depends on the other templates.
			report, err := exec.CommandContext(t.Context(), e2e.Binary(t), "rehearse", distilledTemplate, "--state-dir", s.agent.StateDir).CombinedOutput()
			t.Logf("%v\n%s", err, report)
			if run := s.finishedRehearsal(t)[0]; !strings.HasPrefix(run.Result+" "+run.Words, c.want) {
				t.Errorf("got %+v, want %q", run, c.want)
			}
		})
	}
}
