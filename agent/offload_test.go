package agent_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"image"
	"image/png"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// The test machine's disk is not short, so this test drops the file by the evictor's own steps.
func TestOffloadedFileIsViewedRenderedAndExported(t *testing.T) {
	const who = "user001:secret"
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r2, down := &s3test.R2{}, atomic.Bool{}
	r2.Inject(func(*http.Request) s3test.Fault {
		if down.Load() {
			return s3test.Unauthorized // refused at once, whereas an outage is retried for a while
		}
		return s3test.NoFault
	})
	server := httptest.NewServer(r2)
	t.Cleanup(server.Close)
	target, err := backup.ParseTarget("s3:"+server.URL+"/films", nil)
	check(err)
	cfg := dev(t, t.TempDir())
	cfg.BackupTo, cfg.BackupEvery = []backup.Target{target.With(backup.Keys{ID: "id", Secret: "secret"})}, patience
	r := start(t, cfg)
	n, bucket := r.agent.Storage()
	until(t, "a workshop", func() bool { return r.agent.Health().Ready && n.Core.Machine.Level() == state.Level })
	_, err = backups.Prepare(t.Context(), bucket, backups.Asked{})
	check(err)
	if status, body, _ := r.ask(http.MethodPost, r.site+"/api/settings", "token", `{"key":"offload-files","value":"on"}`); status != http.StatusOK {
		t.Fatalf("turning it on: %d %s", status, body)
	}

	noise := image.NewNRGBA(image.Rect(0, 0, 640, 512))
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise.Pix)
	var still bytes.Buffer
	check(png.Encode(&still, noise))
	ref, size, err := n.Blobs.Put(t.Context(), bytes.NewReader(still.Bytes()), int64(still.Len()))
	check(err)
	check(cluster.Commit(t.Context(), n.Core.Propose, &files.PutInput{User: "user001", Place: files.Place{Area: files.Input, Name: "still.png"}, Ref: ref, Size: size}))
	store, err := bucket.Offload(t.Context(), ref)
	check(err)
	check(cluster.Commit(t.Context(), n.Core.Propose, &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: size, Store: store}}}))
	until(t, "the record", func() bool { _, ok := n.Core.Machine.Offloaded(ref); return ok })
	check(n.Blobs.Remove(ref))

	view, export := r.door+"/view?type=input&filename=still.png", r.door+"/workshop/takes/home.zip"
	var cut struct{ Sources []struct{ ID string } }
	r.get(r.door+"/workshop/cut", who, &cut)
	if status, body, _ := r.ask(http.MethodPost, r.door+"/workshop/cut/add", who, `{"ids":["`+cut.Sources[0].ID+`"]}`); status != http.StatusOK {
		t.Fatalf("adding it to the cut: %d %s", status, body)
	}
	down.Store(true)
	if status, body, _ := r.ask(http.MethodPost, r.door+"/workshop/cut/render", who, "{}"); status != http.StatusServiceUnavailable {
		t.Errorf("a render joined the queue while the bucket is down: %d %s", status, body)
	}
	for _, address := range []string{view, view + "&channel=rgb", export} {
		status, body, header := r.ask(http.MethodGet, address, who, "")
		if status != http.StatusServiceUnavailable || header.Get("Retry-After") == "" || !strings.Contains(string(body), "backup bucket") {
			t.Errorf("GET %s while the bucket is down: %d %.200s", address, status, body)
		}
	}
	down.Store(false)

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, view, nil)
	check(err)
	request.SetBasicAuth("user001", "secret")
	request.Header.Set("Range", "bytes=1000000-1199999")
	response, err := http.DefaultClient.Do(request)
	check(err)
	defer func() { _ = response.Body.Close() }()
	if part, err := io.ReadAll(response.Body); err != nil || !bytes.Equal(part, still.Bytes()[1_000_000:1_200_000]) {
		t.Errorf("the range: status %d, %d bytes, %v", response.StatusCode, len(part), err)
	}

	r.picture(who, r.queue(who, `{"1":{"class_type":"LoadImage","inputs":{"image":"still.png"}},
		"2":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"copy"}}}`))

	_, raw, _ := r.ask(http.MethodGet, export, who, "")
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	check(err)
	at := slices.IndexFunc(archive.File, func(f *zip.File) bool { return strings.HasSuffix(f.Name, "still.png") })
	if at < 0 {
		t.Fatal("the export lacks the upload")
	}
	exported, err := archive.File[at].Open()
	check(err)
	if got, err := io.ReadAll(exported); err != nil || !bytes.Equal(got, still.Bytes()) {
		t.Errorf("the export has %d of %d bytes: %v", len(got), size, err)
	}
	// On a test machine whose disk is short, the result is offloaded too.
	until(t, "the server to report the offloaded file and none missing", func() bool {
		var report reports.Report
		check(json.Unmarshal(n.Said(), &report))
		return report.Space.Offloaded >= 1 && report.Space.OffloadedBytes >= size && report.Missing == 0
	})
	if _, stored := n.Blobs.Has(t.Context(), ref); stored {
		t.Error("reading the file stored it on the disk")
	}
}
