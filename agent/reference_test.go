package agent

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/internal/reference"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

const metricsIntro = "# Metrics reference\n\n" +
	"Every agent serves Prometheus metrics at `/metrics` on its `--site-listen` address (by default `http://127.0.0.1:7180/metrics`).\n" +
	"Requests from the machine itself need no credentials. From anywhere else, send the contents of the `token` file in the state folder\n" +
	"as a bearer token. Labels never contain usernames or job IDs.\n\n" +
	"Metrics that end in `_total` are counters, and the others are gauges. The standard Go runtime (`go_*`) and process (`process_*`) metrics are also served.\n\n"

// populatedSource has one of everything that a metric is reported for.
type populatedSource struct{ ui.Source }

func (populatedSource) View() status.View {
	return status.View{
		Workers:   []status.Worker{{State: "idle"}},
		Nodes:     []status.Node{{State: reports.StateAlive, Price: 1, Currency: "EUR"}},
		Backups:   []status.Backup{{Place: "dir:/backup"}},
		Attention: []status.Problem{{Cause: "disk"}},
	}
}

func TestReferenceMetrics(t *testing.T) {
	common := prometheus.NewRegistry()
	health := life.NewHealth("test", time.Now, life.Check{Name: "disk"})
	if err := newMetrics(common, populatedSource{}, health, func() *status.Space { return &status.Space{Keeper: true} }); err != nil {
		t.Fatal(err)
	}
	gateway := prometheus.NewRegistry()
	if err := gatewayMetrics(gateway, testCertificate(t), &signin.SignIn{}); err != nil {
		t.Fatal(err)
	}
	page := metricsIntro +
		"## All machines\n\nA metric is omitted while it does not apply, such as the backup metrics when there is no backup target.\n\n" + metricTable(t, common) +
		"## Gateways\n\nThe TLS metrics are present only if the gateway has a certificate.\n\n" + metricTable(t, gateway)
	if err := reference.Check("../deploy/guide/reference/metrics.md", strings.TrimSpace(page)+"\n"); err != nil {
		t.Error(err)
	}
}

func testCertificate(t *testing.T) *certificate.File {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	t.Cleanup(server.Close)
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	files := certificate.Config{Cert: filepath.Join(t.TempDir(), "cert.pem"), Key: filepath.Join(t.TempDir(), "key.pem")}
	if err := errors.Join(
		os.WriteFile(files.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600),
		os.WriteFile(files.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	loaded, err := certificate.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

// metricTable scrapes a registry. It fails if a registered metric of ours is missing from the scrape.
func metricTable(t *testing.T, registry *prometheus.Registry) string {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var rows [][]string
	for _, family := range families {
		if !strings.HasPrefix(family.GetName(), "comfyume_") {
			continue
		}
		var labels []string
		for _, label := range family.GetMetric()[0].GetLabel() {
			labels = append(labels, label.GetName())
		}
		name := family.GetName()
		if counter := family.GetType().String() == "COUNTER"; counter != strings.HasSuffix(name, "_total") || !counter && family.GetType().String() != "GAUGE" {
			t.Errorf("the introduction doesn't give the type of %s", name)
		}
		if labels != nil {
			name += "{" + strings.Join(labels, ",") + "}"
		}
		rows = append(rows, []string{reference.Code(name), reference.Text(family.GetHelp())})
	}
	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		registry.Describe(descriptions)
	}()
	registered := 0
	for d := range descriptions {
		if strings.Contains(d.String(), `"comfyume_`) {
			registered++
		}
	}
	if registered == 0 || registered != len(rows) {
		t.Fatalf("%d metrics are registered but %d were reported: add what the others need to populatedSource", registered, len(rows))
	}
	return reference.Table([]string{"Name and labels", "Description"}, rows)
}
