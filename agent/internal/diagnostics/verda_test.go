package diagnostics

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// exchange passes one reply through the recorder, and returns what the client could read of it.
func exchange(t *testing.T, v *VerdaRecorder, route string, status int, body io.Reader) (string, error) {
	t.Helper()
	v.Next = transportFunc(func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Body: io.NopCloser(body)}, nil
	})
	method, path, _ := strings.Cut(route, " ")
	req := httptest.NewRequestWithContext(t.Context(), method, "https://verda.test/v1"+path, strings.NewReader("canary"))
	req.Header.Set("Authorization", "Bearer canary-token")
	resp, err := v.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(resp.Body)
	return string(got), errors.Join(err, resp.Body.Close())
}

func TestVerdaRepliesKeepOnlyKnownFields(t *testing.T) {
	const id = "0b7e1f0a-1111-4222-8333-444455556666"
	for _, c := range []struct {
		route      string
		status     int
		body, want string
	}{
		{"POST /oauth2/token", 200, `{"access_token":"canary","expires_in":600}`, `{"access_token":"(string)","expires_in":600}`},
		{"POST /oauth2/token", 401, `{"code":"unauthorized_request","message":"canary is wrong"}`, "unauthorized_request"},
		{"GET /scripts", 200, `[{"id":"` + id + `","name":"comfyume-gpu-0123abcd","script":"canary"}]`, `"name":"comfyume-gpu-0123abcd","script":"(string)"`},
		{"POST /scripts", 400, `{"message":"bad line: canary"}`, `"status":400`},
		{"GET /ssh-keys", 200, `[{"name":"canary","key":"ssh-ed25519 canary"}]`, `"key":"(string)"`},
		{"GET /instances?tag=canary&page=1", 200, `[{"hostname":"canary","jupyter_token":"canary","status":"hibernating","new":{"id":"canary","n":7,"on":true,"a canary":1}}]`, `"status":"hibernating","new":{"id":"(string)","n":"(number)","on":"(boolean)"}`},
		{"POST /instances", 503, `{"message":"no capacity for canary-token"}`, "no capacity for (secret)"},
		{"POST /instances", 202, id, `"text":"` + id},
		{"GET /volumes", 200, `[{"name":"canary","target":"nfs.verda.test:/canary-1"}]`, "nfs.verda.test:/path"},
		{"GET /container-deployments/canary", 200, `{"containers":[{"env":[{"name":"canary","value":"canary"}]}]}`, "GET /container-deployments/deployment"},
		{"GET /images?instance_type=1L40S.20V", 200, `[{"name":"Ubuntu 24.04","image_type":"24.04.cuda13.0"}]`, `{"name":"Ubuntu 24.04","image_type":"24.04.cuda13.0"}`},
		{"GET /balance", 504, `<html>canary</html>`, "19 bytes that are not JSON"},
		{"GET /balance", 200, `"canary"`, `"body":"(string)"`},
	} {
		var v VerdaRecorder
		if got, err := exchange(t, &v, c.route, c.status, strings.NewReader(c.body)); got != c.body || err != nil {
			t.Errorf("%s: the client read %q, %v", c.route, got, err)
		}
		requireOnly(t, v.replies(), c.want)
	}
}

func TestInterruptedVerdaReplyStillFails(t *testing.T) {
	var v VerdaRecorder
	if _, err := exchange(t, &v, "POST /instances", 202, iotest.ErrReader(io.ErrUnexpectedEOF)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the client got %v", err)
	}
	requireOnly(t, v.replies(), "unexpected EOF")
}

func TestPollingPushesNoVerdaReplyOut(t *testing.T) {
	var v VerdaRecorder
	send := func(route string, status int, body string) {
		if _, err := exchange(t, &v, route, status, strings.NewReader(body)); err != nil {
			t.Fatal(err)
		}
	}
	send("POST /instances", 503, `{"code":"no_capacity"}`)
	send("GET /instances", 200, `[{"status":"provisioning"}]`)
	for i := range 500 {
		send("GET /instances", 200, `[]`)
		send("GET /balance", 200, fmt.Sprintf(`{"amount":%d}`, i))
		send("GET /volumes", 500, `{}`)
		send(fmt.Sprintf("GET /instances/%08d-1111-4222-8333-444455556666", i), 200, `{}`)
	}
	replies := v.replies()
	requireOnly(t, replies, "no_capacity", "provisioning", `{"amount":499}`, `"count":500`)
	if len(replies) != 4+2*maxRepliesEach {
		t.Errorf("kept %d replies", len(replies))
	}
}
