package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/autocert"
	"github.com/ahelme/comfyume/agent/site"
)

func TestInstallWaitsForTheCertificate(t *testing.T) {
	for _, result := range []autocert.Status{{Valid: true}, {Valid: true, Problem: "not renewed"}, {Problem: "open TCP port 443"}} {
		mux := http.NewServeMux()
		for route, reply := range map[string]autocert.Status{"POST /api/certificate/retry": {Pending: true}, "GET /api/certificate": result} {
			mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { site.Answer(w, http.StatusOK, reply) })
		}
		server := httptest.NewServer(mux)
		t.Cleanup(server.Close)
		quiet := &terminal{out: io.Discard, err: io.Discard}
		err := awaitCertificate(t.Context(), quiet, &client{terminal: quiet, base: server.URL, http: server.Client()})
		if (err == nil) != result.Valid || err != nil && !strings.Contains(err.Error(), result.Problem) {
			t.Errorf("%+v: %v", result, err)
		}
	}
}
