package verda_test

import (
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/verda"
)

// refusingAPI accepts any credentials, and answers everything else with this body and HTTP 400.
type refusingAPI string

func (body refusingAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if strings.HasSuffix(r.URL.Path, "/token") {
		_, _ = io.WriteString(w, `{"access_token":"stand-in","expires_in":600}`) // A recorder never fails.
	} else {
		http.Error(w, string(body), http.StatusBadRequest)
	}
	return w.Result(), nil
}

func orderRefusedWith(t *testing.T, body string) error {
	t.Helper()
	c := &verda.Client{URL: "http://verda.invalid", ID: "client-id", Secret: "client-secret", HTTP: &http.Client{Transport: refusingAPI(body)}}
	_, err := c.Create(t.Context(), verda.Order{SSHKeys: []string{"key"}})
	if !errors.Is(err, verda.ErrInvalid) {
		t.Fatalf("%s gave %v", body, err)
	}
	return err
}

// The first four shapes are those that Verda's Go SDK 1.13 reads.
func TestARefusalKeepsItsReason(t *testing.T) {
	for body, want := range map[string]string{
		`{"code":"invalid_request","message":"too small"}`:                                   ": too small)",
		`{"message":["too small","too long"],"error":"Bad Request"}`:                         ": too small; too long)",
		`{"code":"invalid_request","message":"Invalid","details":{"os_volume":"too small"}}`: ": Invalid; os_volume: too small)",
		`{"error":"too small"}`:                  ": error: too small)",
		`{"code":400,"message":"too small"}`:     ": too small)",
		`<html>A proxy's page, too small</html>`: "HTTP 400)",
	} {
		if err := orderRefusedWith(t, body); !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s gave %v", body, err)
		}
	}
}

func TestARefusalOfAnyShapeShowsItsReasonButNoSecret(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var value any = "too small for client-secret"
		for range r.IntN(5) {
			name := []string{"message", "details", "error", "errors", "reason"}[r.IntN(5)]
			value = []any{[]any{nil, value}, map[string]any{name: value, "status": 400}}[r.IntN(2)]
		}
		body, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		if err := orderRefusedWith(t, string(body)); !strings.Contains(err.Error(), "too small for [hidden]") {
			t.Fatalf("%s gave %v", body, err)
		}
	}
}
