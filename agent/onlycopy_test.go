package agent_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

func TestOffloadedFileSurvivesARestoreAndADisconnectedBucketIsReported(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	serve := func(r2 *s3test.R2) []backup.Target {
		server := httptest.NewServer(r2)
		t.Cleanup(server.Close)
		target, err := backup.ParseTarget("s3:"+server.URL+"/films", nil)
		check(err)
		return []backup.Target{target.With(backup.Keys{ID: "id", Secret: "secret"})}
	}
	r2, cfg := &s3test.R2{}, dev(t, t.TempDir())
	cfg.BackupTo, cfg.BackupEvery, cfg.OffloadFiles = serve(r2), patience, true
	r := start(t, cfg)
	n, bucket := r.agent.Storage()
	until(t, "a workshop", func() bool { return r.agent.Health().Ready && n.Core.Machine.Level() == state.Level })
	prepared, err := backups.Prepare(t.Context(), bucket, backups.Asked{})
	check(err)
	_, keyText, _ := strings.Cut(prepared.(backups.BackupInit).Kit, "AGE-SECRET-KEY-")
	key, err := backup.ParseKey("AGE-SECRET-KEY-" + strings.Trim(strings.Fields(keyText)[0], `"'`))
	check(err)
	footage := bytes.Repeat([]byte("footage "), 200_000)
	ref, size, err := n.Blobs.Put(t.Context(), bytes.NewReader(footage), -1)
	check(err)
	check(cluster.Commit(t.Context(), n.Core.Propose, &files.PutInput{User: "user001", Place: files.Place{Area: files.Input, Name: "a.mov"}, Ref: ref, Size: size}))
	_, err = backups.Make(t.Context(), bucket, backups.Asked{})
	check(err)
	_, err = bucket.Offload(t.Context(), ref) // after the backup, whose snapshot has no record of it
	check(err)
	r.stop()

	cfg = dev(t, t.TempDir())
	cfg.BackupTo, cfg.BackupEvery, cfg.OffloadFiles = serve(r2.Clone()), patience, true
	_, err = backups.PrepareRestore(t.Context(), &cfg, key, "")
	check(err)
	r = start(t, cfg)
	n, _ = r.agent.Storage()
	until(t, "the restored file", func() bool {
		status, body, _ := r.ask(http.MethodGet, r.door+"/view?type=input&filename=a.mov", "user001:secret", "")
		return status == http.StatusOK && bytes.Equal(body, footage)
	})
	if _, stored := n.Blobs.Has(t.Context(), ref); stored {
		t.Error("the restore copied the file to the disk")
	}
	r.stop()

	cfg.BackupTo = nil
	r = start(t, cfg)
	until(t, "a ready server that reports the file", func() bool {
		health := r.agent.Health()
		return health.Ready && slices.ContainsFunc(health.Checks, func(c life.Checked) bool {
			return !c.OK && strings.Contains(c.Detail, "1 file can't be opened") && strings.Contains(c.Cure, "--backup-to")
		})
	})
}
