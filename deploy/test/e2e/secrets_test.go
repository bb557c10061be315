//go:build e2e

package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// What the agent is told in confidence, and what people write, stands in nothing that
// it prints, logs or shows, also when it logs all it can.
func TestSecretsStandNowhere(t *testing.T) {
	t.Parallel()
	var env []string
	secrets := map[string]string{
		"the instructor's password": "secret-admin", "a participant's password": "secret-one",
		"a person's sign-in at Comfy.org": "canary-comfy-org", "a person's key of Comfy.org": "canary-api-key", "a workflow's text": "canary-prompt",
	}
	for _, key := range []string{"R2_ACCESS_KEY_ID", "R2_SECRET_ACCESS_KEY", "COMFYUME_RECOVERY_KEY", "COMFYUME_TS_AUTHKEY", "COMFYUME_TS_CLIENT_SECRET", "COMFYUME_WAKE_TOKEN"} {
		secrets[key] = "canary-" + strings.ToLower(key)
		env = append(env, key+"="+secrets[key])
	}
	a := e2e.Start(t, e2e.Options{Env: env, Args: []string{"--log-level=debug"}})
	token, err := os.ReadFile(filepath.Join(a.StateDir, "token"))
	if err != nil {
		t.Fatal(err)
	}
	secrets["the node's token"] = strings.TrimSpace(string(token))
	ann := a.Client("user001")
	g := e2e.Inverted(0x102030, 16, "canary-prompt")
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": g, "extra_data": map[string]any{"auth_token_comfy_org": "canary-comfy-org", "api_key_comfy_org": "canary-api-key"}}, &accepted)
	var history map[string]e2e.Entry
	e2e.Until(t, time.Minute, "the job has ended", func() bool {
		ann.JSON(t, "GET", "/history/"+accepted.PromptID, nil, &history)
		return len(history) > 0
	})
	bad := e2e.Graph{"1": {Class: "NoSuchNode", Inputs: map[string]any{"text": "canary-prompt"}}}
	if code, _, _, err := ann.Do("POST", "/prompt", map[string]any{"prompt": bad}); err != nil || code != 400 {
		t.Fatalf("a workflow of unknown nodes: %d, %v", code, err)
	}
	shown := map[string]string{}
	for _, command := range []string{"status", "status --json", "config show", "config show --json", "queue ls --json", "node ls --json", "worker ls --json", "user ls --json"} {
		cmd := exec.Command(e2e.Binary(t), append(strings.Fields(command), "--state-dir", a.StateDir)...)
		out, err := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); len(out) == 0 || code != 0 && code != 3 { // 3: something needs a person
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		shown[command] = string(out)
	}
	for _, path := range []string{"/healthz", "/metrics"} {
		code, _, raw, err := ann.Do("GET", path, nil, "Authorization", "Bearer "+secrets["the node's token"])
		if err != nil || len(raw) == 0 {
			t.Fatalf("%s: %d, %v", path, code, err)
		}
		shown[path] = string(raw)
	}
	shown["the log"] = a.Output()
	if !strings.Contains(shown["the log"], "DEBUG") {
		t.Errorf("it does not log all it can: the test proves little")
	}
	for what, secret := range secrets {
		for where, text := range shown {
			if strings.Contains(text, secret) {
				t.Errorf("%s stands in %s", what, where)
			}
		}
	}
}
