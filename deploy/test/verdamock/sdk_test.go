//go:build e2e

package verdamock_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func runSDK(t *testing.T, args ...string) {
	t.Helper()
	packages, err := downloads.PythonPackages("verda==1.25.0",
		"certifi==2026.10.19.post1", "charset-normalizer==3.5.3", "dataclasses-json==0.6.7", "idna==3.22",
		"marshmallow==3.26.2", "mypy_extensions==1.2.0", "packaging==26.4", "requests==2.34.2",
		"typing-inspect==0.9.0", "typing_extensions==4.16.0", "urllib3==2.8.1")
	if err != nil {
		t.Fatalf("install the SDK: %v", err)
	}
	script := exec.CommandContext(t.Context(), "python3", args...)
	script.Env = append(os.Environ(), "PYTHONPATH="+packages, "no_proxy=127.0.0.1")
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestVerdaPythonSDKWorksAgainstTheMock(t *testing.T) {
	m := verdamock.New(verdamock.Config{BootTime: 200 * time.Millisecond})
	m.AddSharedVolume("models", "FIN-02", 200)
	m.AddDeployment(verdamock.Deployment{Name: "class"})
	m.SetStock("1H200.141S.44V", "", true, false)

	runSDK(t, "testdata/sdk.py", m.Serve(t))
	if all := m.Instances(); len(all) != 1 || all[0].Script != "echo hello" || all[0].Ended.IsZero() {
		t.Errorf("instances: got %+v, want one deleted instance with the script", all)
	}
	// The replicas of the paused deployment are still in their grace period.
	left := slices.DeleteFunc(m.Leftovers(), func(s string) bool { return strings.HasPrefix(s, "replica") })
	if len(left) > 0 || len(m.Violations()) > 0 {
		t.Errorf("leftovers %v, violations %v", left, m.Violations())
	}
}

// withoutNulls removes the fields that the SDK sends for everything that is unset.
func withoutNulls(value any) any {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, field any) bool { return withoutNulls(field) == nil })
	case []any:
		for _, item := range v {
			withoutNulls(item)
		}
	}
	return value
}

func TestDeploymentRequestsEqualTheSDKs(t *testing.T) {
	m := verdamock.New(verdamock.Config{})
	volume := m.AddSharedVolume("models", "FIN-02", 200)
	bodies := map[string][]map[string]any{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		raw, err := io.ReadAll(r.Body)
		var body map[string]any
		if route := r.Method + " " + r.URL.Path; err == nil && json.Unmarshal(raw, &body) == nil {
			bodies[route] = append(bodies[route], body)
		}
		r.Body = io.NopCloser(bytes.NewReader(raw))
		m.ServeHTTP(w, r)
	}))
	defer server.Close()
	ctx, client := t.Context(), &verda.Client{URL: server.URL + "/v1", ID: verdamock.ClientID, Secret: verdamock.ClientSecret}
	spec := verda.ContainerSpec{
		Compute: verda.Compute{Name: "H100", Size: 1}, Spot: true, Image: "python:3.12.12-bookworm", Command: []string{"bash", "-c", "start", strings.Repeat("a", 253)}, Port: 8000, Volume: volume,
		Env: []verda.Variable{{Name: "OWNER", Value: "us", Type: "plain"}, {Name: "KEY", Value: "key", Type: "secret"}},
	}
	if err := errors.Join(client.CreateSecret(ctx, "key", "tskey-1"), client.CreateDeployment(ctx, "class", spec), client.UpdateDeployment(ctx, "class", "image-0", spec)); err != nil {
		t.Fatal(err)
	}
	if err := client.CreateSecret(ctx, "Invalid", "tskey-2"); err == nil || strings.Contains(err.Error(), "tskey") {
		t.Errorf("got %v, want a refusal that doesn't quote the secret", err)
	}
	runSDK(t, "testdata/sdk_containers.py", client.URL, volume)
	server.Close()

	for _, route := range []string{"POST /v1/secrets", "POST /v1/container-deployments", "PATCH /v1/container-deployments/class"} {
		sent := bodies[route]
		if len(sent) < 2 {
			t.Fatalf("%s was called %d times", route, len(sent))
		}
		ours, theirs := sent[0], sent[len(sent)-1]
		if strings.HasPrefix(route, "PATCH") { // The SDK always sends the whole deployment.
			maps.DeleteFunc(theirs, func(name string, _ any) bool { return ours[name] == nil })
		}
		if containers, ok := ours["containers"].([]any); ok { // The specification has this field, but the SDK doesn't.
			container := containers[0].(map[string]any)
			if container["should_use_cached_image"] != true {
				t.Errorf("%s doesn't use the image cache", route)
			}
			delete(container, "should_use_cached_image")
		}
		if !reflect.DeepEqual(withoutNulls(ours), withoutNulls(theirs)) {
			t.Errorf("%s:\n ours: %v\nSDK's: %v", route, ours, theirs)
		}
	}
}
